"""Tells from its text what an SQL statement touches. In doubt the result is too large, which loses no schedule."""
