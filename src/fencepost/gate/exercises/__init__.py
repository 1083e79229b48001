"""Checks solutions of the two exercises: a lease queue (``worker.py``) and an event receiver (``client.py``).

A *solution* is a file that defines the functions of an exercise. It needs no check file, because this package has an
*adapter* for each exercise that plays that role, as well as a model and a contract.

A solution keeps all of its state in known tables, which allows shortcuts: ``interleave`` does not switch at fault
hooks, ``programs`` runs two of three sequences on reused handles, and ``crowd`` reuses its processes.
"""
