"""Runs in the process of the tests. Nothing here may change what a test sees."""
