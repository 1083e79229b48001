"""``python -m chaos fleet`` runs a program as a system: many processes on one file, under faults, for minutes.

- ``conductor.py`` runs one experiment. ``supervisor.py`` keeps the processes alive, and ``faults.py`` attacks them.
- ``queue_roles.py`` and ``feed_roles.py`` say what each process does. It logs its calls to the ``history.py``.
- ``judge.py`` explains each call with ``model``, through ``queue_replay.py`` or ``feed_replay.py``.
- ``report.py``, ``picture.py`` and ``regression.py`` present the outcome.

A file for ``--experiment`` imports what it needs from here.
"""

from chaos.fleet.extensions import fault, steady_state
from chaos.fleet.measurements import Measurements
from chaos.fleet.supervisor import Fleet

__all__ = ["Fleet", "Measurements", "fault", "steady_state"]
