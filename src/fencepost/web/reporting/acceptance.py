"""Compares the findings of a run with the accepted ones.

An entry of release 0.6 has the function that first writes the subject as its place, which is often a shared helper. It
names the endpoints of only one of the findings that it has accepted there. So it must go on accepting all findings with
that *former key*, or an upgrade would fail the run. It stops doing so once its own endpoints no longer show such a
finding, and ``--fencepost-accept`` replaces it with one entry for each function.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.accepted import (
    AcceptedEndpoint,
    AcceptedFinding,
    AcceptedGateFinding,
    Key,
    PluginEntry,
    identity,
    read_accepted,
)
from fencepost.findings.kinds import Symptom
from fencepost.web.findings import Finding
from fencepost.web.obstacles import NotExamined, Tolerance
from fencepost.web.records import without_operation
from fencepost.web.reporting.causes import find_causes
from fencepost.web.reporting.keys import former_key_of, key_of
from fencepost.web.reporting.scope import Scope
from fencepost.web.results import EndpointResult, Results, pair_of
from fencepost.web.rules import Rule


def read_entries(path: Path) -> list[PluginEntry]:
    """Return the entries of the file, without those of the gate."""
    return [entry for entry in read_accepted(path) if not isinstance(entry, AcceptedGateFinding)]


class Acceptance:
    def __init__(self, entries: Iterable[PluginEntry], results: Results, scope: Scope, *, is_sqlite_only: bool) -> None:
        self._is_sqlite_only = is_sqlite_only
        self._entries = {identity(entry): entry for entry in entries}
        self._results = results
        self._scope = scope
        self._worst: dict[Key, Finding] = {}
        for cause in find_causes(results.findings):
            self._worst.setdefault(key_of(cause.worst, scope.root), cause.worst)
        self._by_former_key: dict[Key, AcceptedFinding] = {
            entry.key: entry
            for entry in self._entries.values()
            if isinstance(entry, AcceptedFinding) and self._may_have_former_key(entry)
        }

    def entry_at(self, finding: Finding) -> AcceptedFinding | None:
        """Return the entry with the key of this finding, even if it accepts only a milder symptom."""
        own = self._entries.get(key_of(finding, self._scope.root))
        former = self._by_former_key.get(former_key_of(finding, self._scope.root))
        entries = [entry for entry in (own, former) if isinstance(entry, AcceptedFinding)]
        return min(entries, key=lambda entry: not _covers(entry, finding), default=None)

    def accepts(self, finding: Finding) -> bool:
        entry = self.entry_at(finding)
        return entry is not None and _covers(entry, finding)

    def is_accepted_for_another(self, finding: Finding) -> bool:
        """Return whether only an entry of release 0.6 for another endpoint accepts a finding, which may be new."""
        entry = self.entry_at(finding)
        if entry is None or entry.key == key_of(finding, self._scope.root):
            return False
        return self.accepts(finding) and not _names_endpoint_of(entry, finding)

    def blocked_endpoints(self) -> dict[str, EndpointResult]:
        """Return those that keep the run from passing, each with only the obstacles that do."""
        blocked = {}
        for name, endpoint in self._results.endpoints.items():
            blockers = endpoint.blockers(is_sqlite_only=self._is_sqlite_only)
            if new := [obstacle for obstacle in blockers if not self._accepts_obstacle(name, obstacle)]:
                blocked[name] = replace(endpoint, obstacles=new)
        return blocked

    def stale_entries(self) -> list[PluginEntry]:
        if not (self._scope.is_finished and self._results.is_complete):
            return []
        return [entry for entry in self._entries.values() if self._is_stale(entry)]

    def updated_entries(self, *, with_notes: bool) -> list[PluginEntry]:
        """Return the entries that accept everything in this run, and keep whatever it has not examined."""
        stale = self.stale_entries()
        entries = {key: entry for key, entry in self._entries.items() if entry not in stale}
        for key, entry in self._by_former_key.items():
            if key not in self._worst and self._own_findings(entry):
                entries.pop(key, None)
        for key, finding in self._worst.items():
            earlier = self.entry_at(finding)
            is_moving_note = earlier is not None and earlier.is_note and earlier.key != key
            if (finding.is_harmful or with_notes or is_moving_note) and not self._is_up_to_date(finding, stale):
                entries[key] = self._entry_for(finding, stale)
        entries.update((entry.endpoint, entry) for entry in self._entries_for_endpoints())
        return list(entries.values())

    def _entries_for_endpoints(self) -> Iterator[AcceptedEndpoint]:
        for name, endpoint in self.blocked_endpoints().items():
            entry = self._entries.get(one_line(name))
            if not isinstance(entry, AcceptedEndpoint):
                entry = AcceptedEndpoint(endpoint=one_line(name), test=one_line(endpoint.test_to_accept))
            if codes := {obstacle.code for obstacle in endpoint.obstacles if self._is_acceptable(obstacle)}:
                yield replace(entry, obstacles=tuple(sorted(codes.union(entry.obstacles))))

    def _accepts_obstacle(self, endpoint: str, obstacle: NotExamined) -> bool:
        entries = [each for each in map(self._entries.get, _names_of(endpoint)) if isinstance(each, AcceptedEndpoint)]
        is_listed = any(obstacle.code in entry.obstacles or not entry.obstacles for entry in entries)
        return is_listed and self._is_acceptable(obstacle)

    def _is_acceptable(self, obstacle: NotExamined) -> bool:
        """A run that has examined nothing fails in any case, and its obstacles say why."""
        return obstacle.tolerance is not Tolerance.NEVER and self._results.has_examined

    def _may_have_former_key(self, entry: AcceptedFinding) -> bool:
        """The file does not say which release has written an entry, but the findings at its endpoints do."""
        if findings := self._own_findings(entry):
            return any(key_of(finding, self._scope.root) != entry.key for finding in findings)
        return entry.key not in self._worst and not self._has_looked_for(entry)

    def _own_findings(self, entry: AcceptedFinding) -> list[Finding]:
        """Return the findings for which release 0.6 would have written this entry."""
        return [
            finding
            for finding in self._results.findings
            if former_key_of(finding, self._scope.root) == entry.key and _names_endpoint_of(entry, finding)
        ]

    def _is_stale(self, entry: PluginEntry) -> bool:
        if isinstance(entry, AcceptedFinding):
            findings = [each for key, each in self._worst.items() if key == entry.key or self.entry_at(each) == entry]
            if any(finding.is_harmful or entry.is_note for finding in findings):
                return False
        return self._has_looked_for(entry)

    def _has_looked_for(self, entry: PluginEntry) -> bool:
        # The endpoint is not enough, since another of its tests may take another branch.
        pairs = self._results.pairs
        if isinstance(entry, AcceptedFinding) and len(entry.endpoints) > 1:
            pair = pair_of(*entry.endpoints)
            if pair in pairs.left_out or pair in pairs.unstaged:
                return False
        return self._scope.covers(entry.test) and all(map(self._is_fully_examined, entry.endpoints))

    def _is_fully_examined(self, name: str) -> bool:
        named = [endpoint for own, endpoint in self._results.endpoints.items() if name in _names_of(own)]
        return any(each.is_examined for each in named) and not any(each.obstacles for each in named)

    def _is_up_to_date(self, finding: Finding, stale: Sequence[PluginEntry]) -> bool:
        """Such an entry stays as it is, so that the file does not change with the order of the tests."""
        entry = self.entry_at(finding)
        if entry is None or entry in stale or not self.accepts(finding):
            return False
        if entry.key != key_of(finding, self._scope.root):
            return False
        is_comparable = finding.is_harmful or entry.is_note
        return not (is_comparable and self._scope.is_gone(entry.test))

    def _entry_for(self, finding: Finding, stale: Sequence[PluginEntry]) -> AcceptedFinding:
        entry = AcceptedFinding(
            key=key_of(finding, self._scope.root),
            symptom=finding.symptom,
            is_note=not finding.is_harmful,
            endpoints=tuple(map(one_line, finding.endpoints)),
            test=one_line(finding.test),
        )
        earlier = self.entry_at(finding) or next((each for each in stale if _has_moved(each, entry)), None)
        return replace(entry, reason=earlier.reason) if earlier else entry


def _covers(entry: AcceptedFinding, finding: Finding) -> bool:
    if finding.rule is Rule.CHECKED_DUPLICATE and entry.symptom is finding.symptom:
        return True  # release 0.6 has accepted the same outcome as a note
    if finding.is_exception and entry.symptom in (Symptom.SERVER_ERROR, Symptom.LEFTOVERS):
        return True  # likewise
    return (not finding.is_harmful, finding.symptom.rank) >= (entry.is_note, entry.symptom.rank)


def _names_endpoint_of(entry: AcceptedFinding, finding: Finding) -> bool:
    return any(name in entry.endpoints for endpoint in finding.endpoints for name in _names_of(endpoint))


def _names_of(endpoint: str) -> set[str]:
    """Return those by which an entry may name it. Release 0.6 has left out the operation."""
    return {one_line(endpoint), one_line(without_operation(endpoint))}


def _has_moved(old: PluginEntry, new: AcceptedFinding) -> bool:
    """Return whether only the place differs, as it does after a function was renamed."""
    if isinstance(old, AcceptedEndpoint):
        return False
    return old.key._replace(place=new.key.place) == new.key and old.endpoints == new.endpoints
