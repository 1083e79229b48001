"""Runs concurrent actors one step at a time, and explores the orders of their steps.

This package knows no storage. The backends in ``fencepost.storage`` turn each statement, command or file operation into
a step of the current ``Actor``, and say what it touches.

For the design, read the notes at the top of ``scheduler``, ``footprints`` and ``dpor``, in that order.
"""
