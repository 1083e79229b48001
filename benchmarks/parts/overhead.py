"""Compares the time of a test suite with and without ``pytest --fencepost``.

The findings in a project that is not ours are never shown, nor is any output that could contain them.
"""

import contextlib
import importlib.util
import json
import shlex
import shutil
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from xml.etree import ElementTree as ET

from benchmarks import machine, processes
from benchmarks.errors import BenchmarkError
from benchmarks.rounds import Rounds
from benchmarks.tables import Figure, Table

PLAIN = "pytest"
EXAMINED = "--fencepost"


@dataclass(frozen=True)
class Suite:
    name: str
    directory: Path
    command: Sequence[str]
    description: str


@dataclass(frozen=True)
class SuiteRun:
    seconds: float
    passed_tests: int
    endpoints: int = 0
    """How many were examined."""


def measure(rounds: Rounds, directory: Path | None, command: Sequence[str]) -> Table:
    """Measure the tests that ``command`` runs in ``directory``, or else those of django-todo."""
    with contextlib.ExitStack() as stack:
        if directory:
            suite = Suite(directory.resolve().name, directory, command, f"The command is `{shlex.join(command)}`.")
        else:
            suite = stack.enter_context(_released_suite())
        measurements = {
            (suite.name, PLAIN): partial(_run_plain, suite),
            (suite.name, EXAMINED): partial(_run_examined, suite),
        }
        results = rounds.run(measurements)
    return Table(
        title="seconds to run a test suite",
        heading=["suite", "tests", "endpoints", PLAIN, EXAMINED, "added", "ratio"],
        rows=[row(suite.name, results[suite.name, PLAIN], results[suite.name, EXAMINED])],
        method=f"The time is that of the whole command, and the endpoints are those examined. {suite.description}",
    )


def row(name: str, plain_runs: Sequence[SuiteRun], examined_runs: Sequence[SuiteRun]) -> list[str]:
    tests = {run.passed_tests for run in [*plain_runs, *examined_runs]}
    if len(tests) > 1:
        raise BenchmarkError(f"the runs are not comparable: between {min(tests)} and {max(tests)} tests passed")
    plain = Figure.of(run.seconds for run in plain_runs)
    examined = Figure.of(run.seconds for run in examined_runs)
    endpoints = min(run.endpoints for run in examined_runs)
    added = f"{examined.median - plain.median:.2f}"
    return [name, str(min(tests)), str(endpoints), str(plain), str(examined), added, examined.ratio_to(plain)]


def examined_endpoints(report: Mapping[str, Any]) -> int:
    """Return the number of endpoints that ``web.json`` counts as examined, provided that the examination has ended."""
    if report["errors"] or not report["complete"]:
        raise BenchmarkError("; ".join(["the examination is incomplete", *report["errors"]]))
    return len(report["endpoints"].keys() - {name for names in report["not_examined"].values() for name in names})


@contextlib.contextmanager
def _released_suite() -> Iterator[Suite]:
    """Lay out the installed django-todo like its checkout, since Fencepost takes installed code for a library."""
    name = machine.package("django-todo")
    description = (
        "This suite is small, and its ratio does not carry over to other projects."
        f" With {machine.package('django')}, {machine.package('pytest')}."
    )
    spec = importlib.util.find_spec("todo")
    if spec is None or spec.origin is None:
        raise BenchmarkError(f"{name} has no package 'todo'; reinstall it")
    with processes.temporary_directory() as directory:
        shutil.copytree(Path(spec.origin).parent, directory / "todo")
        shutil.copytree(processes.PROJECTS / "todo", directory, dirs_exist_ok=True)
        yield Suite(name, directory, [sys.executable, "-m", "pytest"], description)


def _run_plain(suite: Suite) -> SuiteRun:
    with processes.temporary_directory() as results:
        junit = results / "junit.xml"
        finished = processes.run([*suite.command, f"--junitxml={junit}"], suite.directory)
        finished.require_status(0, "the tests must pass without Fencepost")
        return SuiteRun(finished.seconds, _passed_tests(junit))


def _run_examined(suite: Suite) -> SuiteRun:
    with processes.temporary_directory() as results:
        junit = results / "junit.xml"
        report = results / "fencepost" / "web.json"
        options = [f"--junitxml={junit}", "--fencepost", f"--fencepost-results={report.parent}"]
        finished = processes.run([*suite.command, *options], suite.directory)
        if not report.exists():
            raise finished.error("there is no web.json; is Fencepost installed in the environment of the tests?")
        return SuiteRun(finished.seconds, _passed_tests(junit), examined_endpoints(json.loads(report.read_text())))


def _passed_tests(junit: Path) -> int:
    if not junit.exists():
        raise BenchmarkError("the command wrote no JUnit report; it must pass additional arguments on to pytest")
    cases = ET.parse(junit).iter("testcase")  # noqa: S314 - pytest has just written the file
    return sum(all(child.tag not in ("error", "failure", "skipped") for child in case) for case in cases)
