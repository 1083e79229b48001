"""Turns results into text for people and into files for programs.

This module imports nothing, because every process of a run uses some module of this package, but only the commands
need the modules that are slow to import.
"""
