"""Times a queue on SQLite with one turn of ``fencepost bench --durable``."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from fencepost.cli.bench import DURABLE_PRAGMAS
from fencepost.cli.measurement import measure_turn
from fencepost.gate.report.bench import JOB_OPERATIONS
from fencepost.storage.guard.policy import Policy


@dataclass(frozen=True)
class Queue:
    check_file: Path
    operations: Sequence[str] = JOB_OPERATIONS
    """The calls that one job needs."""


def microseconds_per_job(queue: Queue, directory: Path) -> float:
    measurement = measure_turn(queue.check_file, str(directory), DURABLE_PRAGMAS, Policy(), seed=0)
    return sum(median(measurement.microseconds[operation]) for operation in queue.operations)
