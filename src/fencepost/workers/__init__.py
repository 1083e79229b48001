"""Checks whole worker processes."""
