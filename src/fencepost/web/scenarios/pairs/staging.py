"""Finds rows on which two different requests both work, and get in each other's way."""

import contextlib
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace

from fencepost.schedules.executions import Inconclusive
from fencepost.schedules.footprints import Region, Space
from fencepost.web.data.obstacles import InternalFailure, Mismatch, NotExamined, Unstaged
from fencepost.web.data.options import Declarations
from fencepost.web.execution.actors import CACHE_REGION, ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.names import is_time_of_last_use
from fencepost.web.execution.preparation import obstacle_of, testbed_with, usual_testbed
from fencepost.web.execution.redis import REDIS_REGION
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.replay.messages import FILE_LOCKS
from fencepost.web.scenarios.pairs.alignment import Alignment, align
from fencepost.web.triage.baseline import refuses_second

NO_COMMON_ROWS = "no rows were found on which both work"
NO_CONFLICT = "they do not use the same rows"
NO_RIVALRY = "each is also accepted after the other"
OWN_LOCKS = "each takes a lock whose name may have an id of its own test"


@dataclass(frozen=True)
class StagedPair:
    """Two different requests, on a testbed where both work and conflict."""

    testbed: Testbed
    parts: Sequence[ActorPart]
    alone: Sequence[RequestRun]
    host: int
    """The number of the request whose rows these are."""
    is_aligned: bool = False


@contextlib.contextmanager
def staged(copy: Copy, parts: Sequence[ActorPart], declarations: Declarations) -> Iterator[StagedPair]:
    """Yield the pair on rows where both work and conflict. Raise ``Unstaged`` if there are no such rows."""
    complaints = []
    own_runs = []
    is_one_test = parts[0].replayer.recording.test == parts[1].replayer.recording.test
    for host, part in enumerate(parts):
        recording = part.replayer.recording
        if recording.is_refused:  # it works on no rows of its own
            with testbed_with(copy, recording.snapshot.tables, declarations) as testbed:
                own_runs.append(testbed.run(part))
            continue
        with usual_testbed(copy, part, declarations) as (testbed, once):
            own_runs.append(once)
            if is_one_test:
                pair = _try(testbed, parts, host)
                if isinstance(pair, StagedPair):
                    yield pair
                    return
                complaints.append(pair)
    hosts = [host for host, part in enumerate(parts) if not part.replayer.recording.is_refused]
    for host, alignment in _alignments(own_runs, hosts):
        guest = replace(parts[1 - host], translation=alignment.translation)
        with contextlib.ExitStack() as stack:
            try:
                testbed = stack.enter_context(testbed_with(copy, alignment.rows, declarations))
            except Mismatch:  # a constraint does not allow the added rows
                continue
            pair = _try(testbed, [guest, parts[1]] if host else [parts[0], guest], host)
            if isinstance(pair, StagedPair):
                yield replace(pair, is_aligned=True)
                return
            complaints.append(pair)
    raise Unstaged(next((each for each in complaints if each != NO_COMMON_ROWS), NO_COMMON_ROWS))


def require_rivalry(pair: StagedPair) -> None:
    """Raise ``Unstaged`` unless one request gets the other refused. Of two edits of a title, the last one just wins."""
    for order in ([0, 1], [1, 0]):
        serial = pair.testbed.run(*(pair.parts[actor] for actor in order))
        second = pair.alone[order[1]]
        if any(refuses_second(serial, second, {table}) for table in second.data_tables):
            return
    raise Unstaged(NO_RIVALRY)


def _alignments(own_runs: Sequence[RequestRun], hosts: Sequence[int]) -> Iterator[tuple[int, Alignment]]:
    tried = []
    for keeps_user_apart in (False, True):
        for host in hosts:
            attempt = host, align(own_runs[host], own_runs[1 - host], keeps_user_apart=keeps_user_apart)
            if attempt not in tried:
                tried.append(attempt)
                yield attempt


def _try(testbed: Testbed, parts: Sequence[ActorPart], host: int) -> StagedPair | str:
    """Return a pair with these rows, or why there is none. The guest is more likely to fail, so it goes first."""
    for part in (parts[1 - host], parts[host]):
        if not _works_alone(testbed, part, parts[host] if part.replayer.recording.is_refused else part):
            return NO_COMMON_ROWS
        testbed.look_for_dates(part)
    alone = [testbed.run(part) for part in parts]
    one, other = alone
    if not (_disturbs(one, other) and _disturbs(other, one)):
        return NO_CONFLICT
    our_locks, their_locks = map(named_locks, alone)
    if parts[1 - host].translation and our_locks and their_locks and our_locks.isdisjoint(their_locks):
        return OWN_LOCKS
    return StagedPair(testbed, parts, alone, host)


def _works_alone(testbed: Testbed, part: ActorPart, example: ActorPart) -> bool:
    """Return whether a request does on these rows what an example did in its test: itself, unless it was refused.

    On rows of another test, a request may take a branch that cannot be replayed. That only rules out these rows.
    """
    try:
        return obstacle_of(testbed.run(part), example) is None
    except InternalFailure:
        raise
    except NotExamined, Inconclusive:
        testbed.recover([part])
        return False


def _disturbs(writer: RequestRun, other: RequestRun) -> bool:
    """Return whether a request changes or locks a row that the other one uses, apart from noting its visit."""
    tables = {change.table for change in writer.changes + other.changes if not is_time_of_last_use(change)}
    ours = {region for each in writer.statements for region in each.effects.writes if region.name in tables}
    ours |= {region for each in writer.statements if not each.effects.writes for region in each.effects.locks}
    theirs = {region for each in other.statements for region in each.effects.regions}
    return any(region.overlaps(each) for region in ours for each in theirs)


def named_locks(run: RequestRun) -> set[Hashable]:
    """Return the advisory and file locks, and the keys that it writes twice, as to take a lock and release it."""
    writes = Counter(
        access.region
        for step in run.execution.steps
        for access in step.footprint
        if access.writes and access.space is Space.LOCK and access.region.name in (CACHE_REGION, REDIS_REGION)
    )
    advisory = {region for each in run.statements for region in each.effects.advisory_locks}
    files = {region for region in writes if region.overlaps(Region.of(CACHE_REGION, location=FILE_LOCKS))}
    return {*advisory, *files, *(region for region, count in writes.items() if count > 1)}
