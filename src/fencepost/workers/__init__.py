"""Checks whole worker processes, as described in ``docs/workers.md``.

``target`` and ``config`` describe the worker of a check file. ``baseline`` runs the worker without any fault, to learn
its failpoints. ``verdict`` then makes an event, such as a kill, happen at one failpoint, and compares how often each
job is done with the ``PROMISE`` of the check file.

Each worker process starts in ``bootstrap``. ``script`` writes standalone reproducers, and the code that they share
with the checks is in ``fencepost.program``.
"""
