"""Reproducers for a ``worker.py`` import ``Lease`` from here."""

from fencepost.exercises.model.worker import Lease

__all__ = ["Lease"]
