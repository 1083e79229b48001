"""The few schedules of two actors that are the most likely to show a bug.

Nearly every race that people report has one form: an actor reads, the other one runs from start to end, and the first
one then writes on the strength of what it has read. The steps between that read and that write are a *window*. A
systematic search gets to each window sooner or later, but spends most schedules elsewhere, and a long actor has
thousands. So this tries one schedule for each window, with a switch as late in it as possible: right before the write.
The first actor has then passed all of its checks, and has not yet done anything that would stop the other one.

That switch makes all reads stale, and two stale reads may cancel out. If both actors have read an order as unpaid and
the same balance, both store the same sum, which is correct. So a switch between two reads is tried as well, but last.

Only the steps count that conflict with one of the other actor. ``Promise`` says before which of those a switch is
tried. All of this is taken from the serial orders, so it says nothing about a branch that only a race takes. It is a
heuristic, and must never be the ground for a claim that a search is complete.

Two sorts of windows are left out:

- One whose code has had its turn: a further round of a loop, or the same line in the other actor.
- One that a lock is known to protect. If the other actor has had to wait after a switch, it would also have to wait
  after any later switch, until the step that has ended its wait.

One switch cannot get past a homemade lock, which reads a flag, sets it, and clears it afterwards. If the other actor
runs before the flag is set, it is done before the first one goes on. If it runs later, it is kept out. Such a window
gets a second schedule, in which both actors have read the flag before either sets it.

Example
-------
Both actors do the same. Of nine places for a switch, three are tried::

    SELECT user                     nobody writes this
    SELECT voucher
    ----------------------------    SECOND_READ: only the voucher may be out of date
    SELECT wallet
    ----------------------------    WRITE_AFTER_READ: both reads may be out of date
    UPDATE voucher
    SELECT settings
    ----------------------------    LATER_WRITE
    UPDATE wallet
    INSERT INTO log                 the other actor does not touch the new row
    SELECT wallet
    SELECT messages
"""

from collections.abc import Collection, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from itertools import takewhile

from fencepost.base.call_sites import CallStack
from fencepost.schedules.executions import Execution, ScheduledStep, Wait
from fencepost.schedules.footprints import OPAQUE, Footprint, Space, conflict
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Run, replay


class Promise(IntEnum):
    """What the step after a switch is. The most promising comes first."""

    WRITE_AFTER_READ = auto()
    """The first write or lock after a read."""
    SECOND_LOCK = auto()
    """A write or a lock that the other actor makes before one that this actor has made already. They may deadlock."""
    LATER_WRITE = auto()
    """Any other write of a table that the actor has read."""
    CACHE_WRITE = auto()
    """One of the above, in a cache. Most only fill an entry that was missing."""
    READ_BACK = auto()
    """The first read of a table that the actor has written, if it then does more than to read."""
    SECOND_READ = auto()
    """A read after another one, with a write still to come. The actor then acts on one stale and one fresh result."""


@dataclass(frozen=True)
class Window:
    actor: int
    """The one that is interrupted."""
    steps: int
    """How many steps it takes before that."""
    promise: Promise
    code: Hashable
    guard: int | None = None
    """If it lies between two writes of a flag: the number of steps before the first of those, which follows a read."""


def find_windows(
    serial: Sequence[Execution], independence: Independence, ignored: Collection[str] = (), caches: Collection[str] = ()
) -> list[Window]:
    """Return the most promising ones first.

    Args:
        serial: For each actor that is to be interrupted, an execution in which it runs first, and then the other one.
        independence: It must have learned from two runs of each of those.
        ignored: The names of regions in which a race does not matter.
        caches: The names of regions in which it matters only through the others.
    """
    footprints = _Footprints(independence, ignored, caches)
    found: list[Window] = []
    for execution in serial:
        own = _first_turn(execution)
        # What the other actor does when it comes second may be cut short by a refusal.
        others = [step for each in serial if each is not execution for step in _first_turn(each)] or own
        windows = list(_windows_in(own, [*others, *execution.steps[len(own) :]], footprints))
        found += _with_guards(windows, own, footprints)
        found += _inversions(own, others, footprints)
    by_code: dict[Hashable, Window] = {}
    for window in sorted(found, key=lambda each: each.promise):
        by_code.setdefault(window.code, window)
    return list(by_code.values())


def through_windows(run: Run, windows: Sequence[Window]) -> Iterator[Execution]:
    """Yield an execution for each window that no lock is known to protect."""
    protected: set[tuple[int, int]] = set()
    for window in windows:
        if (window.actor, window.steps) not in protected:
            own, other = (window.actor,), (1 - window.actor,)
            execution = run(replay(own * window.steps + other))
            protected.update((window.actor, steps) for steps in _steps_under_lock(window, execution))
            yield execution
            if window.guard is not None and _was_kept_out(window, execution):
                yield run(replay(own * window.guard + other * window.steps + own))


@dataclass(frozen=True)
class _Footprints:
    independence: Independence
    ignored: Collection[str]
    caches: Collection[str]

    def of(self, step: ScheduledStep) -> Footprint:
        """Return what the step reads, writes and locks, in a form that holds in any execution."""
        spaces = (Space.DATA, Space.LOCK, Space.UNKNOWN)
        portable = self.independence.portable(step.footprint)
        return frozenset(each for each in portable if each.space in spaces and each.region.name not in self.ignored)

    def writes_of(self, step: ScheduledStep) -> Footprint:
        return frozenset(access for access in self.of(step) if access.writes)


def _first_turn(execution: Execution) -> list[ScheduledStep]:
    return list(takewhile(lambda step: step.actor == execution.steps[0].actor, execution.steps))


def _windows_in(
    own: Sequence[ScheduledStep], others: Sequence[ScheduledStep], footprints: _Footprints
) -> Iterator[Window]:
    theirs = frozenset(access for step in others for access in footprints.of(step))
    read: set[str] = set()
    not_read_back: set[str] = set()
    just_read: set[str] = set()
    for index, step in enumerate(own):
        footprint = footprints.of(step)
        if not footprint or not footprints.independence.are_dependent(footprint, theirs):
            continue
        reads = {access.region.name for access in footprint if not access.writes}
        writes = {access.region.name for access in footprint if access.writes}
        is_cache = all(name in footprints.caches for name in reads | writes)
        reads_back = not is_cache and bool(reads & not_read_back)
        promise = None
        if writes and is_cache:
            promise = Promise.CACHE_WRITE if writes & just_read else None
        elif writes and just_read:
            promise = Promise.WRITE_AFTER_READ
        elif writes & read:
            promise = Promise.LATER_WRITE
        elif not writes and (reads_back or just_read) and not all(map(_only_reads, own[index:])):
            promise = Promise.READ_BACK if reads_back else Promise.SECOND_READ
        if promise is not None:
            yield Window(step.actor, index, promise, (_stack_of(step) or (step.actor, index), frozenset(writes)))
        if not writes:
            just_read |= reads
        elif OPAQUE in footprint:  # what is not understood may be a mere read
            just_read |= writes
        else:
            just_read = just_read - writes if is_cache else set()
        read |= reads
        not_read_back = (not_read_back - reads) | writes


def _inversions(
    own: Sequence[ScheduledStep], others: Sequence[ScheduledStep], footprints: _Footprints
) -> Iterator[Window]:
    theirs = [footprints.writes_of(step) for step in others]
    furthest = 0  # how far the other actor gets before it needs the last thing that this one has taken so far
    for index, step in enumerate(own):
        writes = frozenset(each for each in footprints.writes_of(step) if each.region.name not in footprints.caches)
        needed_at = next((place for place, each in enumerate(theirs) if conflict(writes, each)), None)
        if needed_at is None:
            continue
        taken = frozenset(access for each in own[:index] for access in footprints.writes_of(each))
        code = _stack_of(step) or (step.actor, index), frozenset(access.region.name for access in writes)
        if needed_at < furthest and not conflict(theirs[needed_at], taken):
            yield Window(step.actor, index, Promise.SECOND_LOCK, code)
        elif _continues_loop(step, own[:index]) and conflict(theirs[needed_at], taken) and not conflict(writes, taken):
            # This actor holds b and wants a, and the other one locks both in one statement. That may get a before it
            # waits for b. It depends on the order within the statement, so each actor gets its own turn.
            yield Window(step.actor, index, Promise.SECOND_LOCK, (step.actor, code))
        furthest = max(furthest, needed_at)


def _continues_loop(step: ScheduledStep, earlier: Sequence[ScheduledStep]) -> bool:
    return bool(_stack_of(step)) and _stack_of(step) in map(_stack_of, earlier)


def _with_guards(windows: Sequence[Window], own: Sequence[ScheduledStep], footprints: _Footprints) -> Iterator[Window]:
    flags: list[range] = []
    for window in windows:
        yield replace(window, guard=max((flag.start for flag in flags if window.steps in flag), default=None))
        if window.promise in (Promise.WRITE_AFTER_READ, Promise.CACHE_WRITE):
            written = footprints.writes_of(own[window.steps])
            later = range(window.steps + 1, len(own))
            again = [index for index in later if conflict(written, footprints.writes_of(own[index]))]
            flags.append(range(window.steps, max(again, default=0)))


def _stack_of(step: ScheduledStep) -> CallStack:
    return step.action.request.stack if step.action.request else ()


def _only_reads(step: ScheduledStep) -> bool:
    """A step without a footprint is an effect."""
    return bool(step.footprint) and not any(access.writes for access in step.footprint)


def _turn_after(window: Window, execution: Execution) -> list[ScheduledStep]:
    """Return the steps that the other actor takes right after the switch."""
    return list(takewhile(lambda step: step.actor != window.actor, execution.steps[window.steps :]))


def _was_kept_out(window: Window, execution: Execution) -> bool:
    """Return whether the other actor has not got to the same step, for another reason than a lock of the storage."""
    turn = _turn_after(window, execution)
    if not turn or turn[-1].action.wait in (Wait.IN_SERVER, Wait.FOR_LOCK):
        return False
    interrupted = [step for step in execution.steps[window.steps :] if step.actor == window.actor]
    return bool(interrupted) and _stack_of(interrupted[0]) not in map(_stack_of, turn)


def _steps_under_lock(window: Window, execution: Execution) -> range:
    """Return the numbers of steps after which the interrupted actor holds a lock for which the other one has waited."""
    other = 1 - window.actor
    turn = _turn_after(window, execution)
    if not turn or turn[-1].action.wait is None:
        return range(0)
    taken = 0
    for step in execution.steps[window.steps + len(turn) :]:
        if other in step.enabled:
            break
        taken += 1
        if step.resumed:
            break
    return range(window.steps, window.steps + taken)
