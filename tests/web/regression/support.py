"""A handwritten finding, and the outcomes of the regression tests that a run has written."""

from pathlib import Path
from xml.etree import ElementTree as ET

from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Kind, Symptom, Trigger
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.rules import Rule


def outcomes(path: Path) -> dict[str, str]:
    """Return the message of each test in a JUnit file. It is empty if the test has passed."""
    cases = ET.parse(path).iter("testcase")  # noqa: S314 - pytest has written it
    return {case.get("name"): "".join(f"{child.tag}: {child.get('message')}" for child in case) for case in cases}


def finding(endpoint: str = "POST /buy", *, rule: Rule = Rule.HARM) -> Finding:
    return Finding(
        affects=frozenset({"response"}),
        symptom=Symptom.LOST_UPDATE,
        scenario=Scenario.DOUBLE_SUBMIT,
        subject="product",
        rule=rule,
        endpoints=[endpoint],
        test=f"test_shop.py::test_buy[{endpoint}]",
        diagnostic=Diagnostic(kind=Kind.LOST_UPDATE, trigger=Trigger.CONCURRENCY, message=f"{endpoint} is incorrect"),
        schedule=(),
    )
