"""Reproducers for a ``worker.py`` import ``Lease`` from here."""

from fencepost.gate.exercises.model.worker import Lease

__all__ = ["Lease"]
