"""Intercepts database drivers, files and clocks."""
