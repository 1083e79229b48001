"""Handwritten diagnostics, outcomes and runs for the tests of the reports."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.base.verdicts import Verdict
from fencepost.findings.diagnostics import Diagnostic, Difference, Entry, Location, Role
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.run import Run
from fencepost.gate.results import Check, Finding, Reproduction, Result, Status
from fencepost.gate.stats import STEPS, Stats

PROJECT = Path.cwd()
READ = Location(str(PROJECT / "settings.py"), 12, "Settings.all", "return json.loads(self.path.read_text())")
WRITE = Location(str(PROJECT / "settings.py"), 17, "Settings.set", "self.path.write_text(json.dumps(data))")

LOST_UPDATE = Diagnostic(
    kind=Kind.LOST_UPDATE,
    trigger=Trigger.CONCURRENCY,
    message="two concurrent calls of set() lose one of the writes",
    location=WRITE,
    actors=["process A", "process B"],
    timeline=[
        Entry(Role.CALL, "set('a', 1)", 0),
        Entry(Role.ACCESS, "read data", 0, READ),
        Entry(Role.CALL, "set('b', 2)", 1),
        Entry(Role.ACCESS, "read data", 1, READ),
        Entry(Role.ACCESS, "write data", 1, WRITE),
        Entry(Role.ACCESS, "write data", 0, WRITE),
    ],
    difference=Difference("all() returned", "{'a': 1}", "every sequential order gives", ("{'a': 1, 'b': 2}",)),
    help="hold a lock from the read to the write",
)

PARTIAL_WRITE = Diagnostic(
    kind=Kind.PARTIAL_WRITE,
    trigger=Trigger.KILL,
    message="a kill during set() leaves the file empty",
    location=WRITE,
    actors=["process A"],
    timeline=[
        Entry(Role.CALL, "set('a', 1)", 0),
        Entry(Role.ACCESS, "truncate data", 0, WRITE),
        Entry(Role.FAULT, "killed by SIGKILL", 0),
        Entry(Role.NOTE, "the process restarts"),
        Entry(Role.CALL, "all()", 0),
        Entry(Role.RESULT, "raised JSONDecodeError", 0),
    ],
)

LONG_SQL = "UPDATE stock SET quantity = quantity - 1, updated_at = now() WHERE product_id = 42 AND quantity > 0"


def crowded(actors: int, statement: str = LONG_SQL) -> Diagnostic:
    """Return a diagnostic in which each of these actors executes the statement."""
    timeline = []
    for actor in range(actors):
        timeline += [Entry(Role.CALL, f"buy({actor})", actor), Entry(Role.ACCESS, statement, actor, WRITE)]
    return replace(LOST_UPDATE, actors=[f"process {name}" for name in "ABCDEF"[:actors]], timeline=timeline)


def found(
    diagnostic: Diagnostic = LOST_UPDATE,
    name: str = "interleave[short]",
    status: Status = Status.FAILED,
    *,
    file: str = "check_settings.py",
    reproducer: Sequence[str] = ('print("lost")',),
    **details: Any,
) -> CheckOutcome:
    """Return the outcome of a check with a finding. ``details`` are fields of the ``Finding``."""
    finding = Finding(diagnostic=diagnostic, **{"reproduction": Reproduction.CONFIRMED} | details)
    return outcome_of(name, Result(status, diagnostic.message, list(reproducer), finding), file)


def ended(status: Status = Status.PASSED, name: str = "interleave[short]", *, effort: float = 1) -> CheckOutcome:
    """Return the outcome of a check that has tried something, and has no finding."""
    outcome = outcome_of(name, Result(status, stats=Stats({STEPS: 1})))
    return replace(outcome, check=replace(outcome.check, effort=effort))


def outcome_of(name: str, result: Result, file: str = "check_settings.py") -> CheckOutcome:
    technique, _, part = name.removesuffix("]").partition("[")
    return CheckOutcome(f"{file}::{name}", Check(technique, part, seed=1), result)


def run_of(*outcomes: CheckOutcome, directory: Path = PROJECT / "results", **settings: Any) -> Run:
    return Run(verdict=Verdict.INVALID, outcomes=outcomes, directory=directory, seed=1, **settings)
