"""Merges the findings that have the same cause, groups the causes by their fix, and identifies them across runs."""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.accepted import Hazard, Key, place_of
from fencepost.findings.diagnostics import Location
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.recordings import without_operation


@dataclass(frozen=True, eq=False)
class Cause:
    """The races, or the crashes, that harm one table and are fixed in one function, from whichever endpoint."""

    findings: Sequence[Finding]
    """Its findings, the worst first. In a report, those that an accepted entry leaves out come before all others."""

    @property
    def worst(self) -> Finding:
        return self.findings[0]

    @property
    def endpoints(self) -> list[str]:
        return list(dict.fromkeys(endpoint for finding in self.findings for endpoint in finding.endpoints))


@dataclass(frozen=True, eq=False)
class Group:
    """One entry of a report. It has the crashes or the exceptions with one remedy, or the harm of one race."""

    causes: Sequence[Cause]
    """Its causes, of which the first is shown in full."""

    @property
    def worst(self) -> Finding:
        return self.causes[0].worst

    @property
    def is_crash(self) -> bool:
        return self.worst.scenario is Scenario.CRASH

    @property
    def shares_remedy(self) -> bool:
        return self.is_crash or self.worst.is_exception

    @property
    def is_folded(self) -> bool:
        return len(self.causes) > 1

    @property
    def endpoints(self) -> list[str]:
        return list(dict.fromkeys(endpoint for cause in self.causes for endpoint in cause.endpoints))


def find_causes(findings: Iterable[Finding]) -> list[Cause]:
    """Return the causes, the most important one first. The order in which they were found does not matter."""
    members: dict[Hashable, list[Finding]] = {}
    for finding in sorted(findings, key=importance):
        members.setdefault(_cause_of(finding), []).append(finding)
    return [Cause(each) for each in members.values()]


def fold(causes: Iterable[Cause]) -> list[Group]:
    members: dict[Hashable, list[Cause]] = {}
    for cause in causes:
        members.setdefault(_group_of(cause.worst), []).append(cause)
    return [Group(each) for each in members.values()]


def _group_of(finding: Finding) -> Hashable:
    if finding.scenario is Scenario.CRASH:
        return finding.is_harmful, finding.diagnostic.kind, finding.diagnostic.help
    if finding.is_exception:
        return finding.diagnostic.help
    return finding.is_harmful, finding.scenario, tuple(finding.endpoints), finding.test, _function_of(finding)


def _cause_of(finding: Finding) -> Hashable:
    """Return a key that is equal for findings with the same cause.

    It includes the table, because a generic function may read and write any table. It leaves out the line, because
    SQLAlchemy may flush the same write at different lines of a function.
    """
    return finding.scenario is Scenario.CRASH, _function_of(finding), finding.subject


def _function_of(finding: Finding) -> Hashable:
    location = finding.diagnostic.location
    return (location.path, location.function) if location else finding.endpoints[0]


def importance(finding: Finding) -> tuple[int | str, ...]:
    """Return the sort key of a finding.

    Damaged data goes first. Any user can provoke a race, but a crash must hit a small window by chance.
    """
    location = finding.diagnostic.location
    return (
        not finding.is_harmful,
        finding.is_exception,
        finding.scenario is Scenario.CRASH,
        finding.symptom.rank,
        finding.scenario is not Scenario.TWO_USERS,  # it shows better than a double submit who gets hurt
        finding.scenario.value,
        finding.endpoints[0],
        finding.subject,
        location.line if location else 0,
        finding.test,
    )


def key_of(finding: Finding, root: Path) -> Key:
    """Return the key that identifies a finding from one run to the next.

    The first test to reach the code decides the endpoint, the scenario and the symptom, so a key has none.
    """
    return _key(finding, finding.diagnostic.location, finding.endpoints[0], finding.subject, root)


def former_keys_of(finding: Finding, root: Path) -> set[Key]:
    """Return the keys that earlier releases gave to a finding, and to all others that write through the same helper."""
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
    """Return the names that an entry may have for an endpoint. Release 0.6 has left out the operation."""
    return {one_line(endpoint), one_line(without_operation(endpoint))}


def _key(finding: Finding, location: Location | None, endpoint: str, subject: str, root: Path) -> Key:
    place = place_of(location, root) if location else endpoint
    return Key(one_line(place), one_line(subject), hazard_of(finding.scenario).value)
