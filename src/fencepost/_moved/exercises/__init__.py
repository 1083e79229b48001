"""Moved to ``fencepost.gate.exercises``. A reproducer for a solution can import any class of the reference models."""

from fencepost.gate import exercises

__path__ = exercises.__path__
