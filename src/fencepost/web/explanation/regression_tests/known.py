"""The errors that a regression test tolerates, because its endpoints had them before the fix.

A fix may move code to another function, and may change how another bug shows. So the name of an error has neither
its place nor its symptom.
"""

from collections.abc import Iterable

from fencepost.base.text import one_line
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.rules import Rule


def name_of_error(finding: Finding) -> str:
    """Return the entry of ``known`` for a finding. The tests that users keep contain these names."""
    hazard = "crash" if finding.scenario is Scenario.CRASH else "race"
    occasion = " in a pair" if finding.scenario is Scenario.PAIR else ""
    return one_line(f"{'exception' if finding.is_exception else hazard} on {finding.subject}{occasion}")


def speaks_against_fix(finding: Finding) -> bool:
    """Return whether a finding fails a regression test if it is new.

    An exception does so even as a note, such as that of a new constraint. Wrong rows after a pair do not, since they
    may be the fault of the other endpoint. Nor does the note of a rival, which older tests cannot have listed.
    """
    if finding.is_exception and finding.scenario is not Scenario.RIVAL:
        return finding.is_harmful or finding.rule in (Rule.NO_EVIDENCE, Rule.REPAIRED, Rule.LOG)
    return finding.is_harmful and finding.scenario is not Scenario.PAIR


def known_errors(findings: Iterable[Finding]) -> list[str]:
    return sorted({name_of_error(finding) for finding in findings if speaks_against_fix(finding)})
