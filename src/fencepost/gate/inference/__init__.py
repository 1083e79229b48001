"""Infers the model of a check file that has none. ``inferred`` explains the design."""
