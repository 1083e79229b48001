"""Finds the stale entries of ``fencepost-accepted.toml``, and updates the entries for findings and for obstacles.

``matching.py`` says which entry accepts a finding, and ``reach.py`` whether a run has *looked for* the finding of an
entry. An entry is *stale* if no finding needs it, although the run has looked.

Invariants
----------
- An entry is removed or narrowed only by a run that has looked for its finding, or that writes its successors.
- Only a full run replaces a legacy entry that has moved, since no other run knows all that the entry accepts.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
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
from fencepost.web.reporting.causes import Cause, functions_of, key_of, names_of
from fencepost.web.reporting.matching import Matching, may_stand_for, names_endpoint_of
from fencepost.web.reporting.reach import Reach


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
        self._accepted = [entry for entry in self._entries.values() if isinstance(entry, AcceptedFinding)]
        self._matching = Matching(self._accepted, reach)

    def accepts(self, finding: Finding) -> bool:
        return self._matching.accepts(finding)

    def may_know(self, finding: Finding) -> bool:
        """Return whether a finding is like an accepted one, whether or not that entry accepts it."""
        return (self._matching.entry_for(finding) or self._likely_entry(finding)) is not None

    def remark_on(self, finding: Finding) -> str:
        """Return what the file says about a finding, or why its nearest entry does not accept it."""
        if entry := self._matching.entry_for(finding):
            return self._matching.objection(entry, finding) or (entry.reason and f"accepted: {entry.reason}")
        if entry := self._likely_entry(finding):
            return f"this may be what is accepted in {entry.key.place}; if so, --fencepost-accept keeps that reason"
        return ""

    def is_accepted_for_another(self, finding: Finding) -> bool:
        """Return whether only a legacy entry for another endpoint accepts a finding, which may therefore be new."""
        entry = self._matching.entry_for(finding)
        if entry is None or not entry.is_legacy:
            return False
        return self._has_left(entry, finding) and not names_endpoint_of(entry, finding)

    def has_moved(self, finding: Finding) -> bool:
        """Return whether the entry of a finding has followed it to another place."""
        entry = self._matching.entry_for(finding)
        return entry is not None and not entry.is_legacy and self._has_left(entry, finding)

    def blocked_endpoints(self) -> dict[str, EndpointResult]:
        """Return the endpoints that keep the run from passing, each with only the obstacles that do."""
        blocked = {}
        for name, endpoint in self._results.endpoints.items():
            blockers = endpoint.blockers(self._results.edits.unaffected_writes, is_sqlite_only=self._is_sqlite_only)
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
        groups = {key_of(each, root): key_of(cause.worst, root) for cause in causes for each in cause.findings}
        for key, findings in self._matching.found.items():
            worst = findings[0]
            earlier = self._matching.entry_for(worst) or self._likely_entry(worst)
            # An entry moves along even if its finding is only a note now, so that its reason is not lost.
            is_successor = earlier is not None and self._has_left(earlier, worst) and may_stand_for(earlier, worst)
            if not (worst.is_harmful or with_notes or is_successor):
                continue
            new = self._entry_for(findings, groups.get(key))
            old = entries.get(key)
            if isinstance(source := old or earlier, AcceptedFinding):
                new = replace(new, reason=source.reason, part_of=source.group)
            if earlier and is_successor and earlier.reason == new.reason and self._is_replaced(earlier):
                entries = {each: entry for each, entry in entries.items() if entry != earlier}
            entries[key] = self._revised(old, new) if isinstance(old, AcceptedFinding) else new

        for name, endpoint in self._results.endpoints.items():
            for former in self._renamed_entries(name, endpoint):
                entries.pop(former.endpoint, None)
                entries[one_line(name)] = replace(former, endpoint=one_line(name))
        entries.update((entry.endpoint, entry) for entry in self._entries_for_endpoints())
        return list(entries.values())

    def _is_replaced(self, entry: AcceptedFinding) -> bool:
        """Return whether an entry that has moved can be removed, because the entries at its new keys take over.

        Say that an entry accepts ``total`` and ``status``, and its function is split in two. A run of one test that
        finds only ``total`` must keep the entry, or the next full run would fail for ``status``.
        """
        findings = self._matching.findings_of(entry)
        if not all(self._has_left(entry, finding) for finding in findings):
            return False
        if entry.is_legacy:
            return self._reach.is_full and any(names_endpoint_of(entry, each) for each in self._results.findings)
        unseen = set(entry.guilty).difference(*(each.endpoints for each in findings))
        has_all_endpoints = all(self._reach.is_gone(name, entry.sighting) for name in unseen)
        has_all_columns = self._reach.is_full or not set(entry.affects).difference(*(each.affects for each in findings))
        return (has_all_endpoints and has_all_columns) or self._has_looked_for(entry)

    def _has_left(self, entry: AcceptedFinding, finding: Finding) -> bool:
        key = key_of(finding, self._scope.root)
        return key != entry.key if entry.is_legacy else key.place != entry.key.place

    def _likely_entry(self, finding: Finding) -> AcceptedFinding | None:
        """Return an entry that has lost its own finding, and is like this one but for the place. That is a guess."""
        key = key_of(finding, self._scope.root)
        for entry in self._accepted:
            if entry.key._replace(place=key.place) == key and entry.is_note != finding.is_harmful:
                is_orphan = any(self._reach.is_gone(name, entry.sighting) for name in entry.guilty)
                is_related = is_orphan or (names_endpoint_of(entry, finding) and self._has_looked_for(entry))
                if is_related and not self._matching.findings_of(entry):
                    return entry
        return None

    def _renamed_entries(self, name: str, endpoint: EndpointResult) -> list[AcceptedEndpoint]:
        """Return the entries that an endpoint with obstacles has under a former name, with the same test."""
        if not endpoint.obstacles or one_line(name) in self._entries:
            return []
        entries = [entry for entry in self._entries.values() if isinstance(entry, AcceptedEndpoint)]
        of_test = [each for each in entries if each.test == one_line(endpoint.test_to_accept)]
        return [each for each in of_test if self._reach.is_gone(each.endpoint, each.sighting)]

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
        return obstacle.tolerance is not Tolerance.NEVER and not self._results.is_vacuous

    def _is_stale(self, entry: PluginEntry) -> bool:
        """Return whether the run shows that an entry is no longer needed."""
        if isinstance(entry, AcceptedEndpoint):
            return self._reach.has_examined(entry.sighting)  # which means without any obstacle
        return not self._matching.findings_of(entry) and self._has_looked_for(entry)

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
        if not old.guilty and self._reach.is_full and set(old.sighting.endpoints) <= set(new.sighting.endpoints):
            old = replace(old, guilty=new.guilty)  # the entry does not tell them from their partners

        remaining_tests = tuple(test for test in old.sighting.tests if not self._scope.is_gone(test))
        accepts_all = not any(self._matching.objection(old, finding) for finding in self._matching.found[old.key])
        knows_code = old.is_legacy or {*new.functions, *new.fingerprints} <= {*old.functions, *old.fingerprints}
        former_urls = self._former_urls(old, new)
        is_up_to_date = accepts_all and knows_code and remaining_tests == old.sighting.tests and not former_urls
        knows_all_tests = not old.is_legacy or self._reach.is_full
        may_narrow = knows_all_tests and self._has_looked_for(old)
        if may_narrow:
            return old if is_up_to_date and (old.affects, set(old.guilty)) == (new.affects, set(new.guilty)) else new
        if is_up_to_date:
            return old
        if old.is_note and not new.is_note:  # an accepted error includes the notes at its key
            return new
        return _merged(replace(old, sighting=replace(old.sighting, tests=remaining_tests)), new, former_urls)

    def _former_urls(self, old: AcceptedFinding, new: AcceptedFinding) -> set[str]:
        """Return the endpoints of an entry that no test uses any more, if others have taken their place."""
        if set(new.sighting.endpoints) <= set(old.sighting.endpoints) or not self._reach.has_whole_suite:
            return set()
        return {name for name in old.sighting.endpoints if not self._reach.is_in_use(name)}

    def _entry_for(self, findings: Sequence[Finding], group: Key | None) -> AcceptedFinding:
        """Return an entry for the errors at one key, or for the notes if there are no errors."""
        finding = findings[0]
        peers = [each for each in findings if each.is_harmful == finding.is_harmful]
        key = key_of(finding, self._scope.root)
        functions = {name for each in peers for name in functions_of(each, self._scope.root)}
        hashes = {text for each in peers for text in (*each.trail.hashes, each.trail.first_step)}
        return AcceptedFinding(
            key=key,
            symptom=min((each.symptom for each in peers), key=lambda symptom: symptom.rank),
            is_note=not finding.is_harmful,
            affects=tuple(sorted({name for each in peers for name in each.affects})),
            sighting=self._reach.sighting_of(peers),
            guilty=tuple(dict.fromkeys(one_line(name) for each in peers for name in each.guilty)),
            untried_partners=self._reach.untried_partners_of(peers),
            functions=tuple(sorted(functions - {key.place})),
            fingerprints=tuple(sorted(hashes - {""})),
            part_of=group,
        )


def _merged(old: AcceptedFinding, new: AcceptedFinding, former_urls: Collection[str]) -> AcceptedFinding:
    """Return an entry that accepts what either of them does."""

    def united(names: tuple[str, ...], others: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(name for name in dict.fromkeys(names + others) if name not in former_urls)

    sighting = Sighting(
        endpoints=united(old.sighting.endpoints, new.sighting.endpoints),
        tests=tuple(dict.fromkeys(old.sighting.tests + new.sighting.tests)),
        is_pair=old.sighting.is_pair or new.sighting.is_pair,
        budget=max(old.sighting.budget, new.sighting.budget, key=Budget.of),
    )
    return replace(
        old,
        symptom=min(old.symptom, new.symptom, key=lambda symptom: symptom.rank),
        affects=() if old.is_legacy else tuple(sorted({*old.affects, *new.affects})),
        sighting=sighting,
        guilty=united(old.guilty, new.guilty) if old.guilty else (),
        untried_partners=() if old.is_legacy else united(old.untried_partners, new.untried_partners),
        functions=() if old.is_legacy else tuple(sorted({*old.functions, *new.functions})),
        fingerprints=() if old.is_legacy else tuple(sorted({*old.fingerprints, *new.fingerprints})),
    )
