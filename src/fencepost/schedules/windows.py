"""The few schedules of two actors that are the most likely to show a bug.

Nearly every race that people report has one form: an actor reads, the other one runs from start to end, and the first
one then writes on the strength of what it has read. The steps between that read and that write are a *window*. A
systematic search gets to each window sooner or later, but spends most schedules elsewhere, and a long actor has
thousands. So this tries one schedule for each window, with a switch as late in it as possible: right before the write.
The first actor has then passed all of its checks, and has not yet done anything that would stop the other one.

Only the steps count that conflict with one of the other actor. ``Promise`` says before which of those a switch is
tried. All of this is taken from the serial orders, so it says nothing about a branch that only a race takes. It is a
heuristic, and must never be the ground for a claim that a search is complete.

Two sorts of windows are left out:

- One whose code has had its turn: a further round of a loop, or the same line in the other actor.
- One that a lock is known to protect. If the other actor has had to wait after a switch, it would also have to wait
  after any later switch, until the step that has ended its wait.

Example
-------
Both actors do the same. Of nine places for a switch, two are tried::

    SELECT user                     nobody writes this
    SELECT voucher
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
from dataclasses import dataclass
from enum import IntEnum, auto
from itertools import takewhile

from fencepost.schedules.executions import Execution, Step
from fencepost.schedules.footprints import OPAQUE, Footprint, Space
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Run, replay


class Promise(IntEnum):
    """What the step after a switch is. The most promising comes first."""

    WRITE_AFTER_READ = auto()
    """The first write or lock after a read."""
    LATER_WRITE = auto()
    """Any other write of a table that the actor has read."""
    READ_BACK = auto()
    """The first read of a table that the actor has written, if it then does more than to read."""


@dataclass(frozen=True)
class Window:
    actor: int
    """The one that is interrupted."""
    steps: int
    """How many steps it takes before that."""
    promise: Promise
    code: Hashable


def find_windows(
    serial: Sequence[Execution], independence: Independence, ignored: Collection[str] = ()
) -> list[Window]:
    """Return the most promising ones first.

    Args:
        serial: For each actor that is to be interrupted, an execution in which it runs first, and then the other one.
        independence: It must have learned from two runs of each of those.
        ignored: The names of regions in which a race does not matter.
    """
    footprints = _Footprints(independence, ignored)
    found: list[Window] = []
    for execution in serial:
        own = _first_turn(execution)
        # What the other actor does when it comes second may be cut short by a refusal.
        others = [step for each in serial if each is not execution for step in _first_turn(each)] or own
        found += _windows_in(own, [*others, *execution.steps[len(own) :]], footprints)
    by_code: dict[Hashable, Window] = {}
    for window in sorted(found, key=lambda each: each.promise):
        by_code.setdefault(window.code, window)
    return list(by_code.values())


def through_windows(run: Run, windows: Sequence[Window]) -> Iterator[Execution]:
    """Yield an execution for each window that no lock is known to protect."""
    protected: set[tuple[int, int]] = set()
    for window in windows:
        if (window.actor, window.steps) not in protected:
            execution = run(replay((window.actor,) * window.steps + (1 - window.actor,)))
            protected.update((window.actor, steps) for steps in _steps_under_lock(window, execution))
            yield execution


@dataclass(frozen=True)
class _Footprints:
    independence: Independence
    ignored: Collection[str]

    def of(self, step: Step) -> Footprint:
        """Return what the step reads, writes and locks, in a form that holds in any execution."""
        spaces = (Space.DATA, Space.LOCK, Space.UNKNOWN)
        portable = self.independence.portable(step.footprint)
        return frozenset(each for each in portable if each.space in spaces and each.region.name not in self.ignored)


def _first_turn(execution: Execution) -> list[Step]:
    return list(takewhile(lambda step: step.actor == execution.steps[0].actor, execution.steps))


def _windows_in(own: Sequence[Step], others: Sequence[Step], footprints: _Footprints) -> Iterator[Window]:
    theirs = frozenset(access for step in others for access in footprints.of(step))
    read: set[str] = set()
    not_read_back: set[str] = set()
    follows_read = False
    for index, step in enumerate(own):
        footprint = footprints.of(step)
        if not footprint or not footprints.independence.are_dependent(footprint, theirs):
            continue
        reads = {access.region.name for access in footprint if not access.writes}
        writes = {access.region.name for access in footprint if access.writes}
        request = step.action.request
        code = (request.stack, frozenset(writes)) if request and request.stack else (step.actor, index)
        if writes and follows_read:
            yield Window(step.actor, index, Promise.WRITE_AFTER_READ, code)
        elif writes & read:
            yield Window(step.actor, index, Promise.LATER_WRITE, code)
        elif not writes and reads & not_read_back and not all(map(_only_reads, own[index:])):
            yield Window(step.actor, index, Promise.READ_BACK, code)
        follows_read = not writes or OPAQUE in footprint  # what is not understood may be a mere read
        read |= reads
        not_read_back = (not_read_back - reads) | writes


def _only_reads(step: Step) -> bool:
    """A step without a footprint is an effect."""
    return bool(step.footprint) and not any(access.writes for access in step.footprint)


def _steps_under_lock(window: Window, execution: Execution) -> range:
    """Return the numbers of steps after which the interrupted actor holds a lock for which the other one has waited."""
    other = 1 - window.actor
    later = execution.steps[window.steps :]
    turn = list(takewhile(lambda step: step.actor == other, later))
    if not turn or turn[-1].action.wait is None:
        return range(0)
    taken = 0
    for step in later[len(turn) :]:
        if other in step.enabled:
            break
        taken += 1
        if step.resumed:
            break
    return range(window.steps, window.steps + taken)
