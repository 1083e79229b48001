"""Compares the findings of a run with the accepted ones.

An entry applies to its own key, and to those that it follows after a refactoring; see ``refactorings.py``.

An entry of release 0.6 or 0.7, which has no ``affects``, may have a key that its findings no longer have. It must go on
accepting them, or an upgrade would fail the run. So it also applies to the keys to which it has *moved*:

- If nothing is left at its own key: those at its endpoints that share its place or its subject.
- If its place is a shared helper or a library: all that had this *former key*, since it names the endpoints of only one
  of them. That ends once its own endpoints no longer show such a finding.

``--fencepost-accept`` replaces it with one entry for each key. That takes a full run, since it does not name all tests
whose findings it accepts.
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
    Sighting,
    identity,
    read_accepted,
)
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Finding
from fencepost.web.data.obstacles import NotExamined, Tolerance
from fencepost.web.data.options import Budget
from fencepost.web.data.results import EndpointResult
from fencepost.web.reporting.causes import Cause, by_key, former_keys_of, key_of, names_of
from fencepost.web.reporting.ranking import importance
from fencepost.web.reporting.reach import Reach
from fencepost.web.reporting.refactorings import followed_keys, is_renamed


def read_entries(path: Path) -> list[PluginEntry]:
    """Return the entries of the file, without those of the gate."""
    return [entry for entry in read_accepted(path) if not isinstance(entry, AcceptedGateFinding)]


class Acceptance:
    """Matches the findings and obstacles of a run with the entries of ``fencepost-accepted.toml``."""

    def __init__(self, entries: Iterable[PluginEntry], reach: Reach, *, is_sqlite_only: bool) -> None:
        self._entries = {identity(entry): entry for entry in entries}
        self._reach = reach
        self._results = reach.results
        self._scope = reach.scope
        self._is_sqlite_only = is_sqlite_only
        self._found = by_key(sorted(self._results.findings, key=importance), self._scope.root)
        accepted = [entry for entry in self._entries.values() if isinstance(entry, AcceptedFinding)]
        self._moves = {entry: self._new_keys_of(entry) for entry in accepted if not entry.affects}
        self._moves |= followed_keys(accepted, self._found, reach)

    def entry_at(self, finding: Finding) -> AcceptedFinding | None:
        """Return the entry for the key of this finding, even if it accepts only a milder symptom."""
        key = key_of(finding, self._scope.root)
        moved = [entry for entry, keys in self._moves.items() if key in keys]
        entries = [entry for entry in (self._entries.get(key), *moved) if isinstance(entry, AcceptedFinding)]
        return min(entries, key=lambda entry: not _covers(entry, finding), default=None)

    def accepts(self, finding: Finding) -> bool:
        entry = self.entry_at(finding)
        return entry is not None and _covers(entry, finding)

    def newly_affected(self, finding: Finding) -> list[str]:
        """Return what a finding affects beyond its entry, if it has one."""
        entry = self.entry_at(finding)
        return _newly_affected(entry, finding) if entry else []

    def is_accepted_for_another(self, finding: Finding) -> bool:
        """Return whether only an old entry for another endpoint accepts a finding, which may be new."""
        entry = self.entry_at(finding)
        if entry is None or entry.affects or entry.key == key_of(finding, self._scope.root):
            return False
        return self.accepts(finding) and not _names_endpoint_of(entry, finding)

    def has_moved(self, finding: Finding) -> bool:
        """Return whether the entry of a finding has followed it to another place."""
        entry = self.entry_at(finding)
        return entry is not None and bool(entry.affects) and entry.key != key_of(finding, self._scope.root)

    def blocked_endpoints(self) -> dict[str, EndpointResult]:
        """Return the endpoints that keep the run from passing, each with only the obstacles that do."""
        blocked = {}
        for name, endpoint in self._results.endpoints.items():
            blockers = endpoint.blockers(is_sqlite_only=self._is_sqlite_only)
            if new := [obstacle for obstacle in blockers if not self._accepts_obstacle(name, obstacle)]:
                blocked[name] = replace(endpoint, obstacles=new)
        return blocked

    def stale_entries(self) -> list[PluginEntry]:
        if not self._reach.is_complete:
            return []
        return [entry for entry in self._entries.values() if self._is_stale(entry)]

    def updated_entries(self, *, with_notes: bool, causes: Sequence[Cause] = ()) -> list[PluginEntry]:
        """Return the entries that accept everything in this run, and keep whatever it has not examined.

        The new entries for each of the ``causes`` share one reason.
        """
        root = self._scope.root
        stale = self.stale_entries()
        groups = {key_of(each, root): key_of(cause.worst, root) for cause in causes for each in cause.findings}
        entries = {key: entry for key, entry in self._entries.items() if entry not in stale}
        for entry in filter(self._is_replaced, self._moves):
            entries.pop(entry.key, None)
        for key, findings in self._found.items():
            earlier = self.entry_at(findings[0])
            is_moving = earlier is not None and earlier.key != key and _may_stand_for(earlier, findings[0])
            if findings[0].is_harmful or with_notes or is_moving:
                old = entries.get(key)
                new = self._entry_for(findings, stale, groups.get(key))
                entries[key] = self._revised(old, new) if isinstance(old, AcceptedFinding) else new
        for name, endpoint in self._results.endpoints.items():
            for former in self._renamed_entries(name, endpoint):
                entries.pop(former.endpoint, None)
                entries[one_line(name)] = replace(
                    former, endpoint=one_line(name), test=one_line(endpoint.test_to_accept)
                )
        entries.update((entry.endpoint, entry) for entry in self._entries_for_endpoints())
        return list(entries.values())

    def _is_replaced(self, entry: AcceptedFinding) -> bool:
        """Return whether the entries for the keys to which an entry has moved accept all that it does."""
        keys = self._moves[entry]
        if self._is_in_place(entry):
            return False
        if not entry.affects:
            return self._reach.is_full and bool(self._at_endpoints_of(entry, keys))
        affects = {name for key in keys for finding in self._found[key] for name in finding.affects}
        return self._reach.is_full or affects >= set(entry.affects)

    def _renamed_entries(self, name: str, endpoint: EndpointResult) -> list[AcceptedEndpoint]:
        """Return the entries that an endpoint with obstacles has under a former name."""
        if not endpoint.obstacles or one_line(name) in self._entries:
            return []
        entries = [entry for entry in self._entries.values() if isinstance(entry, AcceptedEndpoint)]
        return [each for each in entries if is_renamed(each.sighting, name, endpoint.test_to_accept, self._reach)]

    def _entries_for_endpoints(self) -> Iterator[AcceptedEndpoint]:
        for name, endpoint in self.blocked_endpoints().items():
            entry = self._entries.get(one_line(name))
            if not isinstance(entry, AcceptedEndpoint):
                entry = AcceptedEndpoint(endpoint=one_line(name), test=one_line(endpoint.test_to_accept))
            if codes := {obstacle.code for obstacle in endpoint.obstacles if self._is_acceptable(obstacle)}:
                yield replace(entry, obstacles=tuple(sorted(codes.union(entry.obstacles))))

    def _accepts_obstacle(self, endpoint: str, obstacle: NotExamined) -> bool:
        entries = [each for each in map(self._entries.get, names_of(endpoint)) if isinstance(each, AcceptedEndpoint)]
        entries += self._renamed_entries(endpoint, self._results.endpoints[endpoint])
        is_listed = any(obstacle.code in entry.obstacles or not entry.obstacles for entry in entries)
        return is_listed and self._is_acceptable(obstacle)

    def _is_acceptable(self, obstacle: NotExamined) -> bool:
        """Return whether an entry may accept an obstacle.

        A run that has examined nothing fails in any case, and its obstacles say why.
        """
        return obstacle.tolerance is not Tolerance.NEVER and self._results.has_examined

    def _new_keys_of(self, entry: AcceptedFinding) -> set[Key]:
        """Return the keys to which an entry of release 0.6 or 0.7 has moved."""
        root = self._scope.root
        sharing = {key_of(each, root) for each in self._results.findings if entry.key in former_keys_of(each, root)}
        sharing.discard(entry.key)
        is_unknown = entry.key not in self._found and not self._reach.has_examined(entry.sighting)
        keys = sharing if is_unknown or self._at_endpoints_of(entry, sharing) else set()
        if not self._is_in_place(entry):
            keys |= self._at_endpoints_of(entry, [key for key in self._found if _is_near(key, entry.key)])
        return keys

    def _at_endpoints_of(self, entry: AcceptedFinding, keys: Iterable[Key]) -> set[Key]:
        return {key for key in keys if any(_names_endpoint_of(entry, each) for each in self._found[key])}

    def _is_in_place(self, entry: AcceptedFinding) -> bool:
        return any(_may_stand_for(entry, finding) for finding in self._found.get(entry.key, ()))

    def _is_stale(self, entry: PluginEntry) -> bool:
        if isinstance(entry, AcceptedEndpoint):
            return self._reach.has_examined(entry.sighting)
        moved = [finding for key in self._moves.get(entry, ()) for finding in self._found[key]]
        is_needed = any(self.entry_at(finding) == entry and _may_stand_for(entry, finding) for finding in moved)
        return not (is_needed or self._is_in_place(entry)) and self._has_looked_for(entry)

    def _has_looked_for(self, entry: AcceptedFinding) -> bool:
        if entry.sighting.is_pair and not entry.affects and not self._reach.is_full:
            return False  # an old entry lacks the second test
        if entry.symptom is Symptom.BROKEN and not self._reach.effort.has_all_endpoints:
            return False  # the later request may have been left out
        return self._reach.has_looked_for(entry.sighting, entry.key.hazard)

    def _revised(self, old: AcceptedFinding, new: AcceptedFinding) -> AcceptedFinding:
        """Return the entry for a key that has one already. It is narrower only if the run has looked for all of it.

        If possible, it stays as it is, so that the file does not change with the order of the tests.
        """
        findings = self._found[old.key]
        if new.is_note and not old.is_note:
            return old
        tests = tuple(test for test in old.sighting.tests if not self._scope.is_gone(test))
        is_up_to_date = tests == old.sighting.tests and all(_covers(old, finding) for finding in findings)
        if self._has_looked_for(old) and (old.affects or self._reach.is_full):
            return old if is_up_to_date and old.affects == new.affects else new
        if is_up_to_date:
            return old
        if old.is_note and not new.is_note:
            return new
        return _merged(replace(old, sighting=replace(old.sighting, tests=tests)), new)

    def _entry_for(
        self, findings: Sequence[Finding], stale: Sequence[PluginEntry], group: Key | None
    ) -> AcceptedFinding:
        finding = findings[0]
        peers = [each for each in findings if each.is_harmful == finding.is_harmful]
        entry = AcceptedFinding(
            key=key_of(finding, self._scope.root),
            symptom=min((each.symptom for each in peers), key=lambda symptom: symptom.rank),
            is_note=not finding.is_harmful,
            affects=tuple(sorted({name for each in peers for name in each.affects})),
            sighting=self._reach.sighting_of(peers),
            part_of=group,
        )
        earlier = self.entry_at(finding) or next((each for each in stale if _has_moved(each, entry)), None)
        return (
            replace(entry, reason=earlier.reason, part_of=earlier.group)
            if isinstance(earlier, AcceptedFinding)
            else entry
        )


def _merged(old: AcceptedFinding, new: AcceptedFinding) -> AcceptedFinding:
    """Return an entry that accepts what either of them does."""
    sighting = Sighting(
        endpoints=tuple(dict.fromkeys(old.sighting.endpoints + new.sighting.endpoints)),
        tests=tuple(dict.fromkeys(old.sighting.tests + new.sighting.tests)),
        is_pair=old.sighting.is_pair or new.sighting.is_pair,
        budget=max(old.sighting.budget, new.sighting.budget, key=Budget.of),
    )
    return replace(
        old,
        symptom=min(old.symptom, new.symptom, key=lambda symptom: symptom.rank),
        affects=tuple(sorted({*old.affects, *new.affects})) if old.affects else (),
        sighting=sighting,
    )


def _newly_affected(entry: AcceptedFinding, finding: Finding) -> list[str]:
    """Return what a finding affects beyond an entry. An accepted error includes the notes at its place."""
    is_compared = entry.affects and (finding.is_harmful or entry.is_note)
    return sorted(finding.affects.difference(entry.affects)) if is_compared else []


def _covers(entry: AcceptedFinding, finding: Finding) -> bool:
    if _newly_affected(entry, finding):
        return False
    if not entry.affects and entry.symptom is finding.symptom:
        return True  # an earlier release may have accepted the same outcome as a note
    if not entry.affects and finding.is_exception and entry.symptom is Symptom.LEFTOVERS:
        return True  # likewise
    if finding.follower_test and not entry.is_note:
        return True  # the same rows were accepted as an error before a later request was asked
    return (not finding.is_harmful, finding.symptom.rank) >= (entry.is_note, entry.symptom.rank)


def _may_stand_for(entry: AcceptedFinding, finding: Finding) -> bool:
    """Return whether a finding may be the accepted one, perhaps as a note now, and not just what its fix has left."""
    return finding.is_harmful or finding.is_listed or entry.is_note or finding.symptom is entry.symptom


def _is_near(one: Key, other: Key) -> bool:
    return one.hazard == other.hazard and (one.place == other.place or one.subject == other.subject)


def _names_endpoint_of(entry: AcceptedFinding, finding: Finding) -> bool:
    return any(name in entry.sighting.endpoints for endpoint in finding.endpoints for name in names_of(endpoint))


def _has_moved(old: PluginEntry, new: AcceptedFinding) -> bool:
    """Return whether only the place differs, as it does after a function was renamed."""
    if isinstance(old, AcceptedEndpoint):
        return False
    return old.key._replace(place=new.key.place) == new.key and old.sighting.endpoints[0] in new.sighting.endpoints
