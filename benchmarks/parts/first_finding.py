"""Compares the time to a first finding, for each way to use Fencepost, with that of a stress test for the same bug."""

import json
import shutil
import sys
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from benchmarks import processes
from benchmarks.postgres import Postgres, postgres
from benchmarks.processes import Finished
from benchmarks.rounds import Rounds
from benchmarks.tables import Figure, Table

FENCEPOST = "Fencepost"
STRESS = "stress test"
PYTEST = (sys.executable, "-m", "pytest")
RESULTS = "fencepost-results"


@dataclass(frozen=True)
class Way:
    """A way to use Fencepost."""

    project: str
    """The directory in ``projects`` that has the bug, and ``test_stress.py``."""
    find: Callable[[Path], Finished]
    """Runs Fencepost on a copy of that directory, and verifies that it finds the bug."""


def _find_with_plugin(project: Path) -> Finished:
    finished = processes.run([*PYTEST, "--fencepost", "test_shop.py"], project)
    report = project / RESULTS / "web.json"
    findings = json.loads(report.read_text())["findings"] if report.exists() else []
    if not any(finding["symptom"] == "applied-twice" for finding in findings):
        raise finished.error("the bug was not found")
    return finished


def _find_with_gate(project: Path) -> Finished:
    finished = processes.run(
        [sys.executable, "-m", "fencepost", "gate", "check_settings.py", "-x", "--seed=1"], project
    )
    report = project / RESULTS / "verdict.json"
    if not report.exists() or json.loads(report.read_text())["verdict"] != "invalid":
        raise finished.error("the bug was not found")
    return finished


def _find_with_test(file: str, project: Path, environment: dict[str, str] | None = None) -> Finished:
    """Run a test that is strictly expected to fail with a certain exception. Any other outcome fails the run."""
    finished = processes.run([*PYTEST, file], project, environment)
    finished.require_status(0, "the bug was not found")
    return finished


WAYS = {
    "pytest --fencepost": Way("gift_card", _find_with_plugin),
    "fencepost.race": Way("coupon", partial(_find_with_test, "test_race.py")),
    "fencepost gate -x": Way("settings", _find_with_gate),
}


def measure(rounds: Rounds) -> Table:
    with postgres() as server:
        measurements = {}
        for name, way in WAYS.items():
            measurements[name, FENCEPOST] = partial(_time_on_copy, way.project, way.find)
            measurements[name, STRESS] = partial(_time_on_copy, way.project, partial(_find_with_stress, server))
        results = rounds.run(measurements)
    rows = []
    for name, way in WAYS.items():
        ours = Figure.of(results[name, FENCEPOST])
        stress = Figure.of(results[name, STRESS])
        rows.append([name, way.project, str(ours), str(stress), ours.ratio_to(stress)])
    return Table(
        title="seconds from the start of a command to its exit with a finding",
        heading=["command", "project", FENCEPOST, STRESS, "ratio"],
        rows=rows,
        method="A stress test is written for the known bug, and repeats two concurrent calls until its assertion fails."
        f" Its server is already running: {server.description}. By default, Fencepost starts its own.",
    )


def _find_with_stress(server: Postgres, project: Path) -> Finished:
    return _find_with_test("test_stress.py", project, {"STRESS_DATABASE": server.create("stress")})


def _time_on_copy(project: str, find: Callable[[Path], Finished]) -> float:
    """Use a new copy, so that no run benefits from the results of an earlier one."""
    with processes.temporary_directory() as directory:
        shutil.copytree(processes.PROJECTS / project, directory, dirs_exist_ok=True)
        shutil.copy(processes.PROJECTS / "stress.py", directory)
        return find(directory).seconds
