"""Compares the findings of a run with the entries of ``fencepost-accepted.toml``, and updates those entries.

Terms
-----
key
    The place, the subject and the hazard of a finding: ``views.py::pay``, ``shop_order``, ``race``. An entry has one
    key, and several findings of a run may have it.
affects
    The columns that a finding leaves wrong, or that an entry allows to be wrong.
sighting
    The tests, the endpoints and the budget with which an entry's finding was seen. A run has *looked for* the finding
    if it has repeated those, and it is *full* if no option has narrowed it; see ``reach.py``.
covers
    An entry covers a finding that is no worse and affects nothing more. Only then is the finding accepted.
in place, moved, stale
    An entry is in place if its finding still has its key, and has moved if the finding has other keys now, as after a
    refactoring; see ``refactorings.py``. It is stale if neither holds, although the run has looked for the finding.
legacy entry
    An entry of release 0.6 or 0.7. It has no ``affects``, and names only some of its tests. Its key may be a *former
    key*, which its finding no longer gets. It must go on accepting that finding, or an upgrade would fail the run.
obstacle
    The reason why an endpoint was not examined. That can be accepted, too, by an entry for the endpoint.

Invariants
----------
- An entry is removed or narrowed only by a run that has looked for its finding, or that writes its successors.
- Only a full run replaces a legacy entry that has moved, since no other run knows all that the entry accepts.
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
        """The findings at each key, the most important one first."""
        accepted = [entry for entry in self._entries.values() if isinstance(entry, AcceptedFinding)]
        self._moves = {entry: self._new_keys_of(entry) for entry in accepted if entry.is_legacy}
        """The keys to which each entry has moved."""
        self._moves |= followed_keys(accepted, self._found, reach)

    def entry_at(self, finding: Finding) -> AcceptedFinding | None:
        """Return an entry that has the key of a finding, or has moved there. One that covers it is preferred."""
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
        """Return whether only a legacy entry for another endpoint accepts a finding, which may therefore be new."""
        entry = self.entry_at(finding)
        if entry is None or not entry.is_legacy or entry.key == key_of(finding, self._scope.root):
            return False
        return self.accepts(finding) and not _names_endpoint_of(entry, finding)

    def has_moved(self, finding: Finding) -> bool:
        """Return whether the entry of a finding has followed it to another place."""
        entry = self.entry_at(finding)
        return entry is not None and not entry.is_legacy and entry.key != key_of(finding, self._scope.root)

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
        entries = {key: entry for key, entry in self._entries.items() if entry not in stale}
        for entry in filter(self._is_replaced, self._moves):
            assert self._moves[entry], "an entry that is not stale is removed only for its successors"
            entries.pop(entry.key, None)

        groups = {key_of(each, root): key_of(cause.worst, root) for cause in causes for each in cause.findings}
        for key, findings in self._found.items():
            worst = findings[0]
            earlier = self.entry_at(worst)
            # An entry moves along even if its finding is only a note now, so that its reason is not lost.
            is_successor = earlier is not None and earlier.key != key and _may_stand_for(earlier, worst)
            if worst.is_harmful or with_notes or is_successor:
                old = entries.get(key)
                new = self._entry_for(findings, stale, groups.get(key))
                entries[key] = self._revised(old, new) if isinstance(old, AcceptedFinding) else new

        for name, endpoint in self._results.endpoints.items():
            for former in self._renamed_entries(name, endpoint):
                entries.pop(former.endpoint, None)
                renamed = replace(former, endpoint=one_line(name), test=one_line(endpoint.test_to_accept))
                entries[renamed.endpoint] = renamed
        entries.update((entry.endpoint, entry) for entry in self._entries_for_endpoints())
        return list(entries.values())

    def _is_replaced(self, entry: AcceptedFinding) -> bool:
        """Return whether an entry that has moved can be removed, because the entries at its new keys take over.

        Say that an entry accepts ``total`` and ``status``, and its function is split in two. A run of one test that
        finds only ``total`` must keep the entry, or the next full run would fail for ``status``.
        """
        new_keys = self._moves[entry]
        if self._is_in_place(entry):
            return False
        if entry.is_legacy:
            return self._reach.is_full and bool(self._at_endpoints_of(entry, new_keys))
        found_again = {name for key in new_keys for finding in self._found[key] for name in finding.affects}
        return self._reach.is_full or found_again >= set(entry.affects)

    def _renamed_entries(self, name: str, endpoint: EndpointResult) -> list[AcceptedEndpoint]:
        """Return the entries that an endpoint with obstacles has under a former name."""
        if not endpoint.obstacles or one_line(name) in self._entries:
            return []
        entries = [entry for entry in self._entries.values() if isinstance(entry, AcceptedEndpoint)]
        return [each for each in entries if is_renamed(each.sighting, name, endpoint.test_to_accept, self._reach)]

    def _entries_for_endpoints(self) -> Iterator[AcceptedEndpoint]:
        """Yield a new or wider entry for each endpoint with obstacles that are not accepted yet, but can be."""
        for name, endpoint in self.blocked_endpoints().items():
            entry = self._entries.get(one_line(name))
            if not isinstance(entry, AcceptedEndpoint):
                entry = AcceptedEndpoint(endpoint=one_line(name), test=one_line(endpoint.test_to_accept))
            if codes := {obstacle.code for obstacle in endpoint.obstacles if self._is_acceptable(obstacle)}:
                yield replace(entry, obstacles=tuple(sorted(codes.union(entry.obstacles))))

    def _accepts_obstacle(self, endpoint: str, obstacle: NotExamined) -> bool:
        """Return whether an endpoint's entry lists this kind of obstacle. A legacy entry lists none, and means all."""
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
        """Return the keys to which a legacy entry has moved, because this release gives its findings other keys."""
        assert entry.is_legacy
        root = self._scope.root
        keys = set()

        # The place used to be a shared helper such as `Order.save`, and is now each view that calls the helper. The
        # entry has accepted all of those views, but names the endpoints of only one. So it applies to all, until that
        # one is known to be fixed.
        heirs = {key_of(each, root) for each in self._results.findings if entry.key in former_keys_of(each, root)}
        heirs.discard(entry.key)
        own_finding_is_heir = bool(self._at_endpoints_of(entry, heirs))
        own_finding_is_unknown = entry.key not in self._found and not self._reach.has_examined(entry.sighting)
        if own_finding_is_heir or own_finding_is_unknown:
            keys |= heirs

        # The finding at the same endpoint now names another table of the same function, or the reverse.
        if not self._is_in_place(entry):
            keys |= self._at_endpoints_of(entry, [key for key in self._found if _is_near(key, entry.key)])
        return keys

    def _at_endpoints_of(self, entry: AcceptedFinding, keys: Iterable[Key]) -> set[Key]:
        """Return those of the keys that have a finding at an endpoint which the entry names."""
        return {key for key in keys if any(_names_endpoint_of(entry, each) for each in self._found[key])}

    def _is_in_place(self, entry: AcceptedFinding) -> bool:
        return any(_may_stand_for(entry, finding) for finding in self._found.get(entry.key, ()))

    def _is_stale(self, entry: PluginEntry) -> bool:
        """Return whether the run shows that an entry is no longer needed."""
        if isinstance(entry, AcceptedEndpoint):
            return self._reach.has_examined(entry.sighting)  # which means without any obstacle
        at_new_keys = [finding for key in self._moves.get(entry, ()) for finding in self._found[key]]
        is_needed_elsewhere = any(self.entry_at(each) == entry and _may_stand_for(entry, each) for each in at_new_keys)
        if is_needed_elsewhere or self._is_in_place(entry):
            return False
        return self._has_looked_for(entry)

    def _has_looked_for(self, entry: AcceptedFinding) -> bool:
        """Return whether the run would have seen the finding of an entry if the bug were still there."""
        if entry.sighting.is_pair and entry.is_legacy and not self._reach.is_full:
            return False  # the entry does not name the test of the second request
        if entry.symptom is Symptom.BROKEN and not self._reach.effort.has_all_endpoints:
            return False  # the endpoint that breaks may have been left out
        return self._reach.has_looked_for(entry.sighting, entry.key.hazard)

    def _revised(self, old: AcceptedFinding, new: AcceptedFinding) -> AcceptedFinding:
        """Choose the entry for a key, given the ``old`` one in the file and a ``new`` one for just this run's findings.

        Say that the old entry accepts ``total`` and ``status``, and the run finds only ``total``. If the run has looked
        for the old finding, ``status`` is fixed, and the new entry is right. Otherwise ``status`` must stay accepted.

        An old entry that is still right is kept, so that the file does not change with the order of the tests.
        """
        assert old.key == new.key
        if new.is_note and not old.is_note:  # the request that makes it an error may not have run
            return old

        remaining_tests = tuple(test for test in old.sighting.tests if not self._scope.is_gone(test))
        covers_all = all(_covers(old, finding) for finding in self._found[old.key])
        is_up_to_date = covers_all and remaining_tests == old.sighting.tests
        knows_all_tests = not old.is_legacy or self._reach.is_full
        may_narrow = knows_all_tests and self._has_looked_for(old)
        if may_narrow:
            return old if is_up_to_date and old.affects == new.affects else new
        if is_up_to_date:
            return old
        if old.is_note and not new.is_note:  # an accepted error includes the notes at its key
            return new
        return _merged(replace(old, sighting=replace(old.sighting, tests=remaining_tests)), new)

    def _entry_for(
        self, findings: Sequence[Finding], stale: Sequence[PluginEntry], group: Key | None
    ) -> AcceptedFinding:
        """Return an entry for the errors at one key, or for the notes if there are no errors.

        The user's reason is taken over from the entry that applies so far, or from a stale one with another place.
        """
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
        earlier = self.entry_at(finding) or next((each for each in stale if _differs_in_place(each, entry)), None)
        if isinstance(earlier, AcceptedFinding):
            return replace(entry, reason=earlier.reason, part_of=earlier.group)
        return entry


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
        affects=() if old.is_legacy else tuple(sorted({*old.affects, *new.affects})),
        sighting=sighting,
    )


def _newly_affected(entry: AcceptedFinding, finding: Finding) -> list[str]:
    """Return the columns that a finding leaves wrong, and that an entry does not accept."""
    is_note_beside_accepted_error = not finding.is_harmful and not entry.is_note
    if entry.is_legacy or is_note_beside_accepted_error:
        return []
    return sorted(finding.affects.difference(entry.affects))


def _covers(entry: AcceptedFinding, finding: Finding) -> bool:
    """Return whether a finding affects nothing more than an entry accepts, and is no worse."""
    if _newly_affected(entry, finding):
        return False
    if entry.is_legacy:
        # The earlier release may have ranked the same outcome as a note, or have named an exception after its rows.
        was_called_leftovers = finding.is_exception and entry.symptom is Symptom.LEFTOVERS
        if entry.symptom is finding.symptom or was_called_leftovers:
            return True
    accepts_errors = not entry.is_note
    if accepts_errors and finding.follower_test:
        return True  # a duplicate row is accepted, and now a later request fails on that same row
    if finding.is_harmful != accepts_errors:
        return accepts_errors  # any error is worse than any note
    return finding.symptom.rank >= entry.symptom.rank  # the worst symptom has the lowest rank


def _may_stand_for(entry: AcceptedFinding, finding: Finding) -> bool:
    """Return whether a finding may still be the bug that an entry accepts.

    The fix of an accepted lost update may leave a minor note with another symptom at the same key. That note must not
    keep the entry alive, or the lost update could come back unnoticed.
    """
    is_minor_note = not finding.is_harmful and not finding.is_listed
    is_left_by_fix = is_minor_note and not entry.is_note and finding.symptom is not entry.symptom
    return not is_left_by_fix


def _is_near(one: Key, other: Key) -> bool:
    """Return whether two keys differ at most in their place, or at most in their subject."""
    return one.hazard == other.hazard and (one.place == other.place or one.subject == other.subject)


def _names_endpoint_of(entry: AcceptedFinding, finding: Finding) -> bool:
    return any(name in entry.sighting.endpoints for endpoint in finding.endpoints for name in names_of(endpoint))


def _differs_in_place(old: PluginEntry, new: AcceptedFinding) -> bool:
    """Return whether only the place differs, as it does after a function was renamed."""
    if isinstance(old, AcceptedEndpoint):
        return False
    return old.key._replace(place=new.key.place) == new.key and old.sighting.endpoints[0] in new.sighting.endpoints
