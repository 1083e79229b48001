"""Compares the throughput of ``worker_postgres.py`` with that of other queues on the same PostgreSQL server."""

from functools import partial

from benchmarks import processes
from benchmarks.postgres import Postgres, postgres
from benchmarks.rounds import Rounds
from benchmarks.tables import Figure, Table
from benchmarks.workloads import throughput
from benchmarks.workloads.postgres_loops import QUEUES
from fencepost.base.text import counted

BASELINE = "held"
WORKERS = {counted(count, "worker"): count for count in (1, 8)}


def measure(rounds: Rounds) -> Table:
    with postgres() as server:
        for name, queue in QUEUES.items():
            processes.call(partial(throughput.fill, queue, server.create(name)))
        measurements = {}
        for column, workers in WORKERS.items():
            for name in QUEUES:
                measurements[name, column] = partial(_measure_on_copy, server, name, workers)
        figures = {cell: Figure.of(runs) for cell, runs in rounds.run(measurements).items()}

    rows = []
    for name in QUEUES:
        row = [name]
        for column in WORKERS:
            figure = figures[name, column]
            row += [str(figure), figure.ratio_to(figures[BASELINE, column])]
        rows.append(row)
    return Table(
        title="jobs claimed and finished per second; more is better",
        heading=["queue", *(title for column in WORKERS for title in (column, "ratio"))],
        rows=rows,
        method=f"Each worker is a process. The table starts with {throughput.DONE:,} finished jobs."
        f" All queues use the same server, {server.description}.",
    )


def _measure_on_copy(server: Postgres, name: str, workers: int) -> float:
    url = server.create("copy", template=name)
    return processes.call(partial(throughput.jobs_per_second, QUEUES[name], url, workers))
