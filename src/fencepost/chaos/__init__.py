"""Experiments that can be run as modules."""
