"""Compares ``fencepost.race`` with frontrun on seven small programs: the verdicts, and the time."""

import sys
from collections.abc import Mapping, Sequence
from functools import partial

from benchmarks import processes
from benchmarks.errors import BenchmarkError
from benchmarks.postgres import postgres
from benchmarks.rounds import Cell, Rounds
from benchmarks.tables import Figure, Table
from benchmarks.workloads.explorers import Exploration, with_fencepost, with_frontrun
from benchmarks.workloads.race_programs import PROGRAMS, Program

FENCEPOST = "Fencepost"
FRONTRUN = "frontrun"
FRONTRUN_LAUNCHER = (sys.executable, "-m", "frontrun.cli")  # preloads its library


def measure(rounds: Rounds) -> Table:
    with postgres() as server:
        url = server.create("schedules")
        measurements = {}
        for name, program in PROGRAMS.items():
            measurements[name, FENCEPOST] = partial(processes.call, partial(with_fencepost, url, program))
            measurements[name, FRONTRUN] = partial(
                processes.call, partial(with_frontrun, url, program), FRONTRUN_LAUNCHER
            )
        results = rounds.run(measurements)
    return Table(
        title="seconds to explore two concurrent calls",
        heading=["program", "verdict", FENCEPOST, FRONTRUN, "ratio"],
        rows=[row(name, program, results) for name, program in PROGRAMS.items()],
        method="Both tools check the same invariant. The time includes the imports that the exploration triggers,"
        f" but not the start of the server, {server.description}.",
    )


def row(name: str, program: Program, results: Mapping[Cell, Sequence[Exploration]]) -> list[str]:
    """Return the row of a program. An incorrect verdict gets no time, and is an error if it is Fencepost's."""
    verdict, mistake = ("passes", "false alarm") if program.is_correct else ("bug", "missed")
    ours = _time_if_correct(program, results[name, FENCEPOST])
    theirs = _time_if_correct(program, results[name, FRONTRUN])
    if ours is None:
        raise BenchmarkError(f"{name}: Fencepost's verdict is incorrect ({mistake})")
    if theirs is None:
        return [name, verdict, str(ours), mistake, "-"]
    return [name, verdict, str(ours), str(theirs), ours.ratio_to(theirs)]


def _time_if_correct(program: Program, explorations: Sequence[Exploration]) -> Figure | None:
    if any(exploration.passed != program.is_correct for exploration in explorations):
        return None
    return Figure.of(exploration.seconds for exploration in explorations)
