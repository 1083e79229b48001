"""Tries a lock on the race that it is meant to end, before the advice names it.

Whether a lock works depends on more than the statements show. The insert of a child holds its parent, so that a later
``FOR UPDATE`` deadlocks. Under ``REPEATABLE READ``, a request that has waited still counts its old rows. So the edited
code is raced, on the rows of the finding and with the usual search.

A remedy *passes* if the requests do the same as before in serial runs, and no schedule has an *objection*: an error, an
exception, or any harm to what the race has made wrong. Another bug that is known already is no objection.

Invariants
----------
- A trial changes no finding. It has its own testbed, and its own forks for the edited code.
- A trial knows only the two requests of one race. ``--fencepost-try-fixes`` also tries the other scenarios.
"""

import contextlib
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from fencepost.web.data.edits import Edit, Remedy, with_milder_locks
from fencepost.web.data.findings import Scenario
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.options import Budget
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.explanation.fixes.proposals import locks_for
from fencepost.web.explanation.places import ReadWindow, find_window
from fencepost.web.scenarios.followers import Followers
from fencepost.web.scenarios.pairs.survey import footprint_of
from fencepost.web.scenarios.races import HarmfulRace, RequestRace
from fencepost.web.triage.failures import FailureCause, failure_of
from fencepost.web.triage.harm import Harm

MAX_TRIALS = 3
"""How many remedies are tried for one stale read. Each costs about as much as a race."""


class TriedLock(NamedTuple):
    """A remedy that has passed, and what the request does with it."""

    edits: Remedy
    footprint: Footprint


class LockTrials:
    """The trials of one job."""

    def __init__(self, followers: Followers) -> None:
        self.known: list[Harm] = []
        """What the job has found without any edit."""
        self._followers = followers
        self._results: dict[Hashable, TriedLock | None] = {}
        """The outcome of the latest search for each stale read."""

    def lock_against(self, race: HarmfulRace, scenario: Scenario, window: ReadWindow) -> TriedLock | None:
        """Return the first remedy that passes, if one does. The testbed of the race must be set."""
        read = window.read.request.stack, window.place.location
        remedies = locks_for(race, scenario, window)
        if earlier := self._results.get(read):
            remedies = chain([earlier.edits], remedies)
        elif read in self._results:  # another scenario has used up the trials
            return None
        self._results[read] = None
        tried: list[set[Edit]] = []
        while len(tried) < MAX_TRIALS and (remedy := next(remedies, ())):
            if set(remedy) in tried:
                continue
            tried.append(set(remedy))
            result = self._try(remedy, race, scenario, window.actor)
            if isinstance(result, TriedLock):
                self._results[read] = result
                break
            remedies = chain(result, remedies)
        return self._results[read]

    def _try(self, remedy: Remedy, race: HarmfulRace, scenario: Scenario, actor: int) -> TriedLock | list[Remedy]:
        """Return a remedy if it passes, and otherwise the remedies that its failure suggests."""
        before = race.baseline
        usual = before.alone[0].testbed
        testbed = Testbed(usual.seed, usual.rows, usual.declarations)
        testbed.contended = usual.contended
        result: TriedLock | list[Remedy] = []
        with testbed.ignoring_obstacle(()), _edited(before.parts, remedy) as parts:
            testbed.look_for_dates(parts[0])
            alone = [testbed.run(part) for part in parts]
            edited = RequestRace(testbed, parts, alone, scenario, Budget(), self._followers)
            is_as_before = list(map(_conduct, edited.baseline.serial)) == list(map(_conduct, before.serial))
            if is_as_before and testbed.excused.keys() <= usual.excused.keys():
                objection = edited.first_suspect(lambda harm: self._is_objection(harm, race.harm))
                if objection:
                    result = _successors(remedy, objection, scenario)
                else:
                    result = TriedLock(remedy, footprint_of(alone[actor]))
        return result

    def _is_objection(self, harm: Harm, original: Harm) -> bool:
        if harm.is_excused:
            return False
        if not harm.affects.isdisjoint(original.affects):
            return True
        is_other_bug = not harm.is_exception and any(each.covers(harm) for each in self.known)
        return (harm.is_error or harm.is_exception) and not is_other_bug


@contextlib.contextmanager
def _edited(parts: Sequence[ActorPart], remedy: Remedy) -> Iterator[list[ActorPart]]:
    with contextlib.ExitStack() as stack:
        replayers = dict.fromkeys(part.replayer for part in parts)
        twins = {each: stack.enter_context(contextlib.closing(each.edited(remedy))) for each in replayers}
        yield [replace(part, replayer=twins[part.replayer]) for part in parts]


def _conduct(run: RequestRun) -> tuple[object, ...]:
    """Return what a run does. Of its values only numbers count, since two testbeds may mask other random ones."""
    changes = Counter(
        (each.verb, each.name, each.after if each.is_numeric else "")
        for each in run.changes.elements()
        if not each.is_timestamp
    )
    return run.outlines, [result.effect_names for result in run.results], changes


def _successors(remedy: Remedy, objection: HarmfulRace, scenario: Scenario) -> list[Remedy]:
    """Return a milder form after a deadlock. Add a lock for a stale read that is still without one, as in a partner."""
    failure = failure_of(objection.run) if objection.harm.is_exception else None
    if failure and failure.cause is FailureCause.DEADLOCK:
        return [with_milder_locks(remedy)]
    window = find_window(objection, scenario, objection.baseline.parts)
    if window is None or window.held_locks:
        return []
    further = next(locks_for(objection, scenario, window), ())
    return [tuple(dict.fromkeys(remedy + further))]
