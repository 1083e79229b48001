"""Checks whole worker processes, as described in ``docs/workers.md``.

``target`` and ``config`` describe the worker of a check file. ``baseline`` runs it without any fault, to learn its
failpoints. ``verdict`` then makes an event happen at one of them, and compares the outcome with the promise.

Each worker process starts in ``bootstrap``. What the standalone ``script`` needs, too, is in ``fencepost.program``.
"""
