"""Turns a check file into a ``Target``: the code under test, its model and its storage."""
