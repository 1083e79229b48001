"""Decides which entry of ``fencepost-accepted.toml`` accepts a finding, and says why the nearest one does not.

A race or a crash is identified by its code:

where it is
    Its key, which names the function to fix and what is wrong. Or its ``Trail``, as long as no function on that has
    changed, whatever those are called and whichever of them gets the blame.
who gets there
    Its handler: the view, the task or the command. Another handler that lacks a lock is another bug. A test that calls
    a function of the trail is none.

A URL, the name of a parameter and a test only say how a run has met that code. An endpoint is a name for its handler,
and passes to another URL when no test uses it any more.

An entry *applies* to a finding with its key or its trail, or to the finding that has replaced its own at the same
endpoint. It *accepts* that finding if it has the handler, and the harm is no worse and no wider.

The harm of one race depends on the request that shows it: a large order also loses bonus points, and a small one does
not. So an entry accepts any harm that another test shows on its unchanged trail. If its own test shows more harm, the
cause must be an edit elsewhere. If that test is gone, any other may be the same one under a new name.
The harm also depends on the partner, and the order of the tests decides which pairs are raced. So an entry lists the
partners that were left out. Wider harm with any other partner is that of new code.

A *legacy* entry is one without ``affects``. It names only some of its endpoints, and its key may be one that its
finding no longer gets. It must go on accepting that finding, or an upgrade would fail the run.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.base.text import listed
from fencepost.findings.accepted import AcceptedFinding, Key, place_of
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.reporting.causes import by_key, former_keys_of, functions_of, key_of, names_of
from fencepost.web.reporting.ranking import importance
from fencepost.web.reporting.reach import Reach


class Matching:
    """The relation between the findings of one run and the entries for findings."""

    def __init__(self, entries: Sequence[AcceptedFinding], reach: Reach) -> None:
        self._entries = entries
        self._reach = reach
        self._root = reach.scope.root
        self.found = by_key(sorted(reach.results.findings, key=importance), self._root)
        """The findings at each key, the most important one first."""
        self._new_keys = {each: self._legacy_keys(each) if each.is_legacy else self._moves(each) for each in entries}

    def entry_for(self, finding: Finding) -> AcceptedFinding | None:
        """Return an entry that applies to a finding. One that accepts it is preferred."""
        key = key_of(finding, self._root)
        entries = [
            entry
            for entry in self._entries
            if key in (entry.key, *self._new_keys[entry])
            or (key.hazard == entry.key.hazard and self._has_same_code(entry, finding))
        ]
        return min(
            entries,
            key=lambda each: (bool(self.objection(each, finding)), each.key.subject != key.subject, each.key != key),
            default=None,
        )

    def accepts(self, finding: Finding) -> bool:
        entry = self.entry_for(finding)
        return entry is not None and not self.objection(entry, finding)

    def objection(self, entry: AcceptedFinding, finding: Finding) -> str:
        """Return why an entry that applies to a finding does not accept it, or an empty string."""
        if self._is_other_sample(entry, finding):
            return ""
        if not entry.is_legacy:
            if not self._is_for_endpoint(entry, finding):
                return f"this is accepted for {listed(_suspects(entry))}, but not for {listed(finding.guilty)}"
            is_note_beside_error = not finding.is_harmful and not entry.is_note
            if (new := sorted(finding.affects.difference(entry.affects))) and not is_note_beside_error:
                return f"what is accepted here affects {listed(entry.affects)}, but this affects {listed(new)}"
        accepted = f"a note of {entry.symptom}" if entry.is_note else entry.symptom
        return f"only {accepted} is accepted here, and {finding.symptom} is worse" if _is_worse(finding, entry) else ""

    def findings_of(self, entry: AcceptedFinding) -> list[Finding]:
        """Return the findings for which an entry is still needed."""
        own = self.found.get(entry.key, [])
        related = [
            finding
            for key, findings in self.found.items()
            for finding in findings
            if key in self._new_keys[entry] or _is_on_trail(finding, entry)
        ]
        others = [finding for finding in related if self.entry_for(finding) == entry]
        return [finding for finding in own + others if may_stand_for(entry, finding)]

    def _has_same_code(self, entry: AcceptedFinding, finding: Finding) -> bool:
        is_same_rank = finding.is_harmful != entry.is_note
        return is_same_rank and _is_on_trail(finding, entry) and self._is_for_endpoint(entry, finding)

    def _is_other_sample(self, entry: AcceptedFinding, finding: Finding) -> bool:
        """Return whether a finding is the race of an entry, against no new partner, as another test shows it."""
        partners = [name for name in finding.endpoints if name not in finding.guilty[:1]]
        edited = {endpoint for _, endpoint in self._reach.results.edits.links}
        known = [*entry.sighting.endpoints, *(name for name in entry.untried_partners if name not in edited)]
        has_new_partner = not _are_among(partners, known) and not self._has_lost(entry.sighting.endpoints, entry)
        if has_new_partner or not self._has_same_code(entry, finding):
            return False
        own_tests = {test for each in self._entries if _is_on_trail(finding, each) for test in each.sighting.tests}
        is_other_test = not own_tests.issuperset(self._reach.sighting_of([finding]).tests)
        return is_other_test and not any(map(self._reach.scope.is_gone, entry.sighting.tests))

    def _is_for_endpoint(self, entry: AcceptedFinding, finding: Finding) -> bool:
        """Return whether an entry names the guilty endpoint of a finding, or one that stands for it."""
        suspects = _suspects(entry)
        if _blames_one_of(suspects, finding, entry):
            return True
        if self._has_handler(entry, finding):
            # Two URLs that are both in use may lead to one view, and only one of them through a lock.
            is_direct_call = any(call.endpoint in finding.guilty for call in finding.direct_calls)
            if is_direct_call or not all(map(self._reach.is_in_use, suspects)):
                return True
        is_same_code = _is_on_trail(finding, entry)
        if self._has_lost(suspects, entry) and (is_same_code or self._is_sent_by_own_test(entry, finding)):
            return True
        # What writes during a GET is mostly a middleware, and whichever GET comes first stands in for all others.
        is_middleware = any(name.startswith("GET ") for name in suspects) and (is_same_code or not entry.fingerprints)
        return is_middleware and key_of(finding, self._root).place == entry.key.place

    def _has_handler(self, entry: AcceptedFinding, finding: Finding) -> bool:
        """Return whether the handler of a finding is a function of an entry, by its stored or its present name."""
        functions = {entry.key.place, *entry.functions}
        has_lost_endpoint = self._has_lost(_suspects(entry), entry)
        for other in self._reach.results.findings:
            if _is_on_trail(other, entry) and (has_lost_endpoint or _blames_one_of(_suspects(entry), other, entry)):
                functions.update(functions_of(other, self._root))
        return finding.trail.handler is not None and place_of(finding.trail.handler, self._root) in functions

    def _has_lost(self, endpoints: Sequence[str], entry: AcceptedFinding) -> bool:
        return any(self._reach.is_gone(name, entry.sighting) for name in endpoints)

    def _is_sent_by_own_test(self, entry: AcceptedFinding, finding: Finding) -> bool:
        """Return whether an entry does not know its handler, but its test now writes at the guilty endpoint."""
        endpoints = self._reach.results.endpoints
        tests = {test for name in finding.guilty if name in endpoints for test in endpoints[name].writing_tests}
        is_at_key = key_of(finding, self._root) == entry.key
        return is_at_key and not entry.functions and not tests.isdisjoint(entry.sighting.tests)

    def _moves(self, entry: AcceptedFinding) -> set[Key]:
        """Return the keys of the findings that have replaced those of an entry, as when a helper was extracted.

        An entry vouches for each column at each endpoint only once, so a second bug beside the first is new.
        """
        keys = set()
        vouched_for = [each for each in self.found.get(entry.key, ()) if each.is_harmful != entry.is_note]
        for key, findings in self.found.items():
            if key._replace(place=entry.key.place) != entry.key or key == entry.key:
                continue
            own = next((each for each in self._entries if each.key == key), None)
            unaccepted = [each for each in findings if own is None or self.objection(own, each)]
            heirs = [each for each in unaccepted if self._may_replace(each, entry)]
            if heirs and not any(_overlap(one, other) for one in heirs for other in vouched_for):
                keys.add(key)
                vouched_for += heirs
        return keys

    def _may_replace(self, finding: Finding, entry: AcceptedFinding) -> bool:
        """Return whether a finding is like that of an entry, and the run would have seen the latter, too."""
        reach = self._reach
        if (entry.sighting.is_pair or finding.scenario is Scenario.PAIR) and not reach.effort.shard.is_whole:
            return False  # an endpoint and its pairs may belong to different shards
        is_alike = finding.is_harmful != entry.is_note and not self.objection(entry, finding)
        has_repeated = any(reach.has_repeated(test, name) for test in entry.sighting.tests for name in finding.guilty)
        return is_alike and has_repeated and _blames_one_of(entry.guilty, finding, entry)

    def _legacy_keys(self, entry: AcceptedFinding) -> set[Key]:
        """Return the keys that this release gives to the findings of a legacy entry."""
        own = {key for key, findings in self.found.items() if any(names_endpoint_of(entry, each) for each in findings)}

        # The entry's place may be a shared helper such as `Order.save`, while a finding's is the view that calls it.
        # The entry has accepted all such views, but names the endpoints of only one. So it applies to all, until that
        # one is known to be fixed.
        findings = self._reach.results.findings
        heirs = {key_of(each, self._root) for each in findings if entry.key in former_keys_of(each, self._root)}
        heirs.discard(entry.key)
        own_finding_is_unknown = entry.key not in self.found and not self._reach.has_examined(entry.sighting)
        keys = heirs if heirs & own or own_finding_is_unknown else set()

        # The finding at the same endpoint now names another table of the same function, or the reverse.
        if not any(may_stand_for(entry, finding) for finding in self.found.get(entry.key, ())):
            keys |= {key for key in own if _is_near(key, entry.key)}
        return keys


def may_stand_for(entry: AcceptedFinding, finding: Finding) -> bool:
    """Return whether a finding may still be the bug that an entry accepts.

    The fix of an accepted lost update may leave a minor note with another symptom at the same key. That note must not
    keep the entry alive, or the lost update could come back unnoticed.
    """
    is_minor_note = not finding.is_harmful and not finding.is_listed
    is_left_by_fix = is_minor_note and not entry.is_note and finding.symptom is not entry.symptom
    return not is_left_by_fix


def names_endpoint_of(entry: AcceptedFinding, finding: Finding) -> bool:
    return any(_are_among([endpoint], entry.sighting.endpoints) for endpoint in finding.endpoints)


def _is_on_trail(finding: Finding, entry: AcceptedFinding) -> bool:
    """Return whether an entry has all code of a finding unchanged, and its first step or some of its harm.

    The last lets the blame move. With one row, the stale read of a loop may look like that of the helper within it.
    """
    trail = finding.trail
    if trail.former and _is_on_trail(replace(finding, trail=trail.former), entry):
        return True
    if trail.former_hash in entry.fingerprints:
        return True
    is_same_race = trail.first_step in entry.fingerprints or not finding.affects.isdisjoint(entry.affects)
    return is_same_race and bool(trail.hashes) and trail.hashes.issubset(entry.fingerprints)


def _suspects(entry: AcceptedFinding) -> Sequence[str]:
    return entry.guilty or entry.sighting.endpoints


def _blames_one_of(names: Sequence[str], finding: Finding, entry: AcceptedFinding) -> bool:
    """Return whether one of these endpoints of an entry is guilty of a finding.

    If neither request of a pair takes a lock, the order of their tests decides which one gets the blame.
    """
    is_same_pair = entry.sighting.is_pair and _are_among(finding.endpoints, entry.sighting.endpoints)
    return any(_are_among([endpoint], names) for endpoint in (finding.endpoints if is_same_pair else finding.guilty))


def _are_among(endpoints: Sequence[str], names: Sequence[str]) -> bool:
    return all(names_of(endpoint).intersection(names) for endpoint in endpoints)


def _is_worse(finding: Finding, entry: AcceptedFinding) -> bool:
    # A legacy entry may rank the same outcome as a note, or name an exception after its rows.
    was_called_leftovers = finding.is_exception and entry.symptom is Symptom.LEFTOVERS
    if entry.is_legacy and (entry.symptom is finding.symptom or was_called_leftovers):
        return False
    if finding.follower_test and not entry.is_note:
        return False  # a duplicate row is accepted, and now a later request fails on that same row
    if finding.is_harmful == entry.is_note:
        return finding.is_harmful  # any error is worse than any note
    return finding.symptom.rank < entry.symptom.rank  # the worst symptom has the lowest rank


def _is_near(one: Key, other: Key) -> bool:
    """Return whether two keys differ at most in their place, or at most in their subject."""
    return one.hazard == other.hazard and (one.place == other.place or one.subject == other.subject)


def _overlap(one: Finding, other: Finding) -> bool:
    return not set(one.endpoints).isdisjoint(other.endpoints) and not one.affects.isdisjoint(other.affects)
