"""Measure Fencepost's headline figures, and those of its peers. ``README.md`` has the figures and the method.

Run it with ``python -m benchmarks``. Each module in ``parts`` produces one table. Every measurement is a new process,
which runs either a function from ``workloads`` or a command on one of the ``projects``.
"""
