"""Examines the requests of a regression test as ``pytest --fencepost`` does, to find the errors that a fix brings."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import combinations

from fencepost.schedules.executions import Inconclusive
from fencepost.web.data.footprints import ConflictKind, Footprint, conflicts_between
from fencepost.web.data.obstacles import NotExamined, Unstaged
from fencepost.web.data.results import Results
from fencepost.web.examiner.examination import Examination
from fencepost.web.examiner.obstacles import as_obstacle
from fencepost.web.execution.replayer import Replayer, Workspace
from fencepost.web.scenarios.followers import Followers


def reexamine(
    workspace: Workspace, requests: Mapping[Replayer, Sequence[Replayer]], others: Sequence[Replayer]
) -> Results:
    """Take requests through all scenarios, and race them against each other.

    Args:
        workspace: Where they are replayed.
        requests: The requests, each with its followers.
        others: The other requests of their tests. Those are raced against them only if that may deadlock.
    """
    results = Results()

    @contextlib.contextmanager
    def noting_obstacle(replayer: Replayer) -> Iterator[None]:
        try:
            with contextlib.suppress(Unstaged):
                yield
        except (NotExamined, Inconclusive) as error:
            results.endpoint(replayer.recording.endpoint).add_obstacle(as_obstacle(error))

    def examination_of(replayer: Replayer) -> Examination:
        copy = workspace.copy_for(replayer)
        workspace.prepare(replayer, copy)
        followers = Followers(requests.get(replayer, ()), partial(workspace.prepare, copy=copy))
        return Examination(copy, replace(workspace.options, tries_fixes=False), results, followers, is_retest=True)

    locking: dict[Replayer, Footprint] = {}
    for request in requests:
        with noting_obstacle(request):
            examination = examination_of(request)
            for _ in examination.examine(request):
                pass
            footprint = examination.footprint
            if footprint and (footprint.lock_orders or footprint.locked_in_turn):
                locking[request] = footprint

    pairs = list(combinations(requests, 2))
    for other in others if locking else ():
        with noting_obstacle(other):
            theirs = examination_of(other).survey(other)
            pairs += [(request, other) for request, ours in locking.items() if _may_deadlock(ours, theirs)]
    for first, second in pairs:
        with noting_obstacle(first):
            examination_of(first).examine_pair(first, second)
    return results


def _may_deadlock(one: Footprint, other: Footprint) -> bool:
    return any(each.kind in (ConflictKind.LOCK_ORDER, ConflictKind.ROW_ORDER) for each in conflicts_between(one, other))
