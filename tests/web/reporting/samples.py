"""Handwritten findings, results and reports."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.findings import styles
from fencepost.findings.accepted import Accepted
from fencepost.findings.diagnostics import Diagnostic, Entry, Location, Role
from fencepost.findings.kinds import Kind, Symptom, Trigger
from fencepost.web.data import obstacles
from fencepost.web.data.findings import Finding, Scenario, Trail
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import EndpointResult, Exploration, Results
from fencepost.web.data.rules import Rule
from fencepost.web.reporting.reach import Scope
from fencepost.web.reporting.report import Report, ReportOptions
from fencepost.web.reporting.terminal import summary_lines

TEST = "test_shop.py::test_buy"

ENTRY = """\
[[finding]]
place = "shop/views.py::buy"
subject = "product"
hazard = "race"
symptom = "lost-update"
affects = ["product.stock"]
endpoints = ["POST /buy"]
test = "test_shop.py::test_buy"
reason = ""
"""
"""An entry of ``fencepost-accepted.toml`` for the default ``race()``."""

KINDS = [
    each for each in vars(obstacles).values() if isinstance(each, type) and issubclass(each, obstacles.NotExamined)
]
"""Every class of obstacle."""


def race(name: str = "buy", symptom: Symptom = Symptom.LOST_UPDATE, *, line: int = 17, **changes: Any) -> Finding:
    """Return a finding of ``POST /NAME``, in the function of that name."""
    location = Location("shop/views.py", line, name, "product.save()")
    diagnostic = Diagnostic(
        kind=Kind.LOST_UPDATE,
        trigger=Trigger.CONCURRENCY,
        message=f"POST /{name} shows {symptom}",
        location=location,
        actors=["request A", "request B"],
        timeline=[Entry(Role.ACCESS, "UPDATE product", actor, location) for actor in (0, 1)],
        help="lock the row",
    )
    finding = Finding(
        symptom=symptom,
        scenario=Scenario.DOUBLE_SUBMIT,
        subject="product",
        affects=frozenset({"product.stock"}),
        rule=Rule.HARM if symptom.is_harmful else Rule.NO_EVIDENCE,
        endpoints=[f"POST /{name}"],
        test=TEST,
        diagnostic=diagnostic,
        short_timeline=diagnostic.timeline,
        schedule=(0, 1),
    )
    return replace(finding, **changes)


def trail(code: str) -> Trail:
    """Return a trail with one hash."""
    return Trail(hashes=frozenset({code}), first_step=code)


def crash(
    name: str = "sign_up", symptom: Symptom = Symptom.HALF_DONE, *, remedy: str = "use a transaction", **changes: Any
) -> Finding:
    finding = race(name, symptom, scenario=Scenario.CRASH, **changes)
    diagnostic = replace(finding.diagnostic, kind=Kind.PARTIAL_WRITE, trigger=Trigger.KILL, help=remedy)
    return replace(finding, diagnostic=diagnostic)


def examined(*obstacles: NotExamined) -> EndpointResult:
    explorations = [Exploration(Scenario.DOUBLE_SUBMIT, 6), Exploration(Scenario.CRASH, 1)]
    return EndpointResult(1, 1, explorations, list(obstacles))


def blocked(obstacle: NotExamined) -> EndpointResult:
    return EndpointResult(writing_requests=1, obstacles=[obstacle])


def results_of(*findings: Finding, **changes: Any) -> Results:
    """Return results in which ``POST /buy`` and the endpoints of these findings were examined."""
    names = ["POST /buy", *(name for finding in findings for name in finding.endpoints)]
    endpoints = {name: examined() for name in names} | changes.pop("endpoints", {})
    return replace(Results(requests=9, endpoints=endpoints, findings=list(findings)), **changes)


def whole_suite(**changes: Any) -> Scope:
    return replace(Scope(root=Path.cwd(), outcomes={TEST: True}, has_all_files=True, has_whole_files=True), **changes)


def report_of(results: Results, entries: Sequence[Accepted] = (), scope: Scope | None = None, **options: Any) -> Report:
    options = {"directory": Path.cwd() / "results", "accepted_path": Path.cwd() / "accepted.toml"} | options
    return Report(results=results, scope=scope or whole_suite(), options=ReportOptions(**options), entries=entries)


def accepting(*findings: Finding) -> list[Accepted]:
    """Return the entries that ``--fencepost-accept --fencepost-strict`` writes."""
    return report_of(results_of(*findings)).acceptance.updated_entries(with_notes=True)


def text_of(report: Report, width: int | None = None) -> str:
    return styles.plain(summary_lines(report, width))
