"""Reproducers for a ``worker.py`` that were printed by Fencepost 0.5 import ``Lease`` from here."""

from fencepost.exercises.model.worker import Lease

__all__ = ["Lease"]
