"""Writes a failing history as a program that shows the bug."""
