"""Compares the time per job of ``worker.py`` with that of other queues on SQLite, at the same durability."""

import os
from functools import partial
from pathlib import Path

from benchmarks import processes
from benchmarks.rounds import Rounds
from benchmarks.tables import Figure, Table
from benchmarks.workloads.sqlite_jobs import Queue, microseconds_per_job

OWN = processes.PROJECTS / "queues"
EXAMPLES = processes.ROOT / "examples" / "findings"
RAM_DISK = Path("/dev/shm")  # noqa: S108 - only as the parent of a temporary directory
DISK = "disk"
MEMORY = "memory"

BASELINE = "three bare commits"
QUEUES = {
    BASELINE: Queue(OWN / "bare.py"),
    "worker.py": Queue(OWN / "shipped.py"),
    "litequeue": Queue(EXAMPLES / "litequeue.py"),
    "persist-queue": Queue(EXAMPLES / "persist_queue.py"),
    "huey, which has no ack": Queue(EXAMPLES / "huey.py", operations=("put", "claim")),
}
BACKLOGS = {
    "worker.py, 1,000,000 jobs done": Queue(OWN / "million_done.py"),
    "worker.py, 100,000 not yet due": Queue(OWN / "many_later.py"),
}
"""These are measured only in memory, where the wait for the disk does not hide a slower query."""


def measure(rounds: Rounds) -> Table:
    places = {DISK: (Path.cwd(), QUEUES)}
    if os.access(RAM_DISK, os.W_OK):
        places[MEMORY] = (RAM_DISK, QUEUES | BACKLOGS)
    measurements = {}
    for place, (parent, queues) in places.items():
        for name, queue in queues.items():
            measurements[name, place] = partial(_time_job, queue, parent)
    figures = {cell: Figure.of(runs) for cell, runs in rounds.run(measurements).items()}

    rows = []
    for name in dict.fromkeys(name for name, _ in figures):
        row = [name]
        for place in places:
            figure = figures.get((name, place))
            row += [str(figure), figure.ratio_to(figures[BASELINE, place])] if figure else ["-", "-"]
        rows.append(row)
    return Table(
        title="microseconds to put, claim and acknowledge one job",
        heading=["queue", *(title for place in places for title in (place, "ratio"))],
        rows=rows,
        method="As in `fencepost bench --durable`, every commit survives a power loss, and every result is checked"
        " against a model. The disk is that of the current directory.",
    )


def _time_job(queue: Queue, parent: Path) -> float:
    with processes.temporary_directory(parent) as directory:
        return processes.call(partial(microseconds_per_job, queue, directory))
