"""Generates check files for ``fencepost try``.

``classes``, ``modules`` and ``workers`` each propose drafts for one kind of code, the likeliest first. They only guess,
from signatures and names. The command runs the drafts in that order, and keeps the first one that works. If none
does, ``unfinished`` turns the likeliest one into a file for the user to finish.

A lease queue is recognized first. ``roles`` guesses its calls, and ``lease_queues`` chooses among them by
``experiments``, which use the gate's measurements (``claims``, ``effects``). What it cannot find stays a comment of the
``template``, which is also all that ``--queue`` writes.
"""
