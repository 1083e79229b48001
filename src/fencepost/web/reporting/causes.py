"""Merges the findings that have one fix, and identifies them across runs.

The reports show and count a ``Cause`` as one finding. It has all that is to be fixed in one function. One transaction
fixes all crashes of a request, so a function with nothing but crashes joins another one that has crashes at all of its
endpoints. It brings no new endpoint along, so a shared helper cannot chain unrelated functions together.
Two functions are also joined if their worst findings are the same bug, as when two views rely on one form's check.

Accepted entries and regression tests are finer: there is one for each ``Key``.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.accepted import Hazard, Key, place_of
from fencepost.findings.diagnostics import Location
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.recordings import without_operation
from fencepost.web.data.results import Fixes
from fencepost.web.reporting.ranking import importance


@dataclass(frozen=True, eq=False)
class Cause:
    """The findings that have one fix, whatever their endpoints, tables and scenarios."""

    findings: Sequence[Finding]
    """Its findings, the worst first."""

    @property
    def worst(self) -> Finding:
        return self.findings[0]

    @property
    def endpoints(self) -> list[str]:
        return list(dict.fromkeys(endpoint for finding in self.findings for endpoint in finding.endpoints))

    @property
    def parts(self) -> list[Finding]:
        """The worst finding for each bug and symptom. The others repeat it with another test or scenario."""
        return one_of_each_bug(self.findings, lambda each: each.symptom)


def one_of_each_bug(findings: Iterable[Finding], aspect: Callable[[Finding], object]) -> list[Finding]:
    """Return the findings that repeat no earlier one with the same aspect."""
    firsts: list[Finding] = []
    for finding in findings:
        if not any(aspect(each) == aspect(finding) and _is_repeat(finding, each) for each in firsts):
            firsts.append(finding)
    return firsts


def have_same_key(one: Finding, other: Finding) -> bool:
    is_same_hazard = hazard_of(one.scenario) == hazard_of(other.scenario)
    return is_same_hazard and (function_of(one), one.subject) == (function_of(other), other.subject)


def _is_repeat(one: Finding, other: Finding) -> bool:
    """Return whether two findings show one bug. A function may have two in one table, each after a read of its own."""
    if not have_same_key(one, other):
        return False
    if one.stale_read and other.stale_read:
        return one.stale_read == other.stale_read
    return one.is_exception or other.is_exception or not one.affects.isdisjoint(other.affects)


def find_causes(findings: Iterable[Finding], notes: Sequence[Finding] = ()) -> list[Cause]:
    """Return the causes, the most important one first, each with the notes in its functions.

    The order in which they were found does not matter.
    """
    groups: list[list[Finding]] = []
    functions = [cause.findings for cause in by_function(findings)]
    for own in sorted(functions, key=lambda each: (not _has_race(each), -len(_crashing_endpoints(each)))):
        hosts = [group for group in groups if _crashing_endpoints(own) <= _crashing_endpoints(group)]
        if _has_race(own):
            hosts = [group for group in groups if _is_same_bug(own[0], group[0])]
        if hosts:
            hosts[0] += own
        else:
            groups.append(list(own))
    for group in groups:
        places = set(map(function_of, group))
        group.extend(note for note in notes if function_of(note) in places)
        group.sort(key=importance)
    return sorted(map(Cause, groups), key=lambda cause: importance(cause.worst))


def joined_by_fix(causes: Iterable[Cause], fixes: Fixes) -> list[Cause]:
    """Join the causes whose worst findings one tried fix removes."""
    groups: dict[Hashable, list[Finding]] = {}
    for cause in causes:
        groups.setdefault(fixes.of(cause.worst) or cause, []).extend(cause.findings)
    return [Cause(sorted(group, key=importance)) for group in groups.values()]


def by_function(findings: Iterable[Finding]) -> list[Cause]:
    members: dict[Hashable, list[Finding]] = {}
    for finding in sorted(findings, key=importance):
        members.setdefault(function_of(finding), []).append(finding)
    return [Cause(each) for each in members.values()]


def _is_same_bug(one: Finding, other: Finding) -> bool:
    """Return whether two races rest on the same line's stale read, and do the same harm."""
    is_same_harm = (one.symptom, one.subject, one.affects) == (other.symptom, other.subject, other.affects)
    return is_same_harm and one.stale_read is not None and one.stale_read == other.stale_read


def _has_race(findings: Iterable[Finding]) -> bool:
    return any(finding.scenario is not Scenario.CRASH for finding in findings)


def _crashing_endpoints(findings: Iterable[Finding]) -> set[str]:
    return {finding.endpoints[0] for finding in findings if finding.scenario is Scenario.CRASH}


def function_of(finding: Finding) -> Hashable:
    location = finding.diagnostic.location
    return (location.path, location.function) if location else finding.endpoints[0]


def kind_of(finding: Finding) -> Hashable:
    """Return a key that is equal for findings which differ only in their functions, endpoints and tables."""
    occasion = hazard_of(finding.scenario), len(finding.endpoints)
    return finding.symptom, finding.rule, finding.evidence, finding.diagnostic.kind, occasion


def key_of(finding: Finding, root: Path) -> Key:
    """Return the key that identifies a finding from one run to the next.

    The first test to reach the code decides the endpoint, the scenario and the symptom, so a key has none.
    """
    return _key(finding, finding.diagnostic.location, finding.endpoints[0], finding.subject, root)


def functions_of(finding: Finding, root: Path) -> set[str]:
    """Return the functions on the trail of a finding, each as the place of a key."""
    return {place_of(each, root) for each in finding.trail.functions}


def former_keys_of(finding: Finding, root: Path) -> set[Key]:
    """Return the keys that a legacy entry may have for a finding. Others that use the same helper share them."""
    endpoint = without_operation(finding.endpoints[0])
    return {_key(finding, each.location, endpoint, each.subject, root) for each in finding.former}


def by_key(findings: Iterable[Finding], root: Path) -> dict[Key, list[Finding]]:
    members: dict[Key, list[Finding]] = {}
    for finding in findings:
        members.setdefault(key_of(finding, root), []).append(finding)
    return members


def hazard_of(scenario: Scenario) -> Hazard:
    return Hazard.CRASH if scenario is Scenario.CRASH else Hazard.RACE


def names_of(endpoint: str) -> set[str]:
    """Return the names that an entry may have for an endpoint. A legacy entry may leave out the operation."""
    return {one_line(endpoint), one_line(without_operation(endpoint))}


def _key(finding: Finding, location: Location | None, endpoint: str, subject: str, root: Path) -> Key:
    place = place_of(location, root) if location else endpoint
    return Key(one_line(place), one_line(subject), hazard_of(finding.scenario).value)
