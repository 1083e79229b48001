"""Turns results into text for people and into files for programs.

This module imports nothing, because every process of a run uses some light module of this package, and only the
commands need the heavy ones.
"""
