"""Schedules for a call that deletes the file which it has locked.

A second process can lock the old file, while a third creates and locks a new one. That takes three actors and two
preemptions at exactly the right steps, which a general search does not reach within its budget::

    A  lock, work, ... about to delete
    B  open the old file, ... about to lock
    A  delete, finish
    B  lock, and take any number of steps
    C  lock a new file, work, finish
    B  finish
"""

from collections.abc import Iterator, Sequence

from fencepost.drivers.files.calls import FileVerb
from fencepost.schedules.executions import Execution, ScheduledStep
from fencepost.schedules.footprints import conflict
from fencepost.schedules.strategies import Chooser, Run, without_preemption

A, B, C = range(3)
_LOCKS = frozenset({FileVerb.FLOCK.value, FileVerb.LOCKF.value})
_REMOVALS = frozenset({FileVerb.DELETE.value, FileVerb.RENAME.value})


def steps_before_removal(execution: Execution) -> int | None:
    """Return how many steps the first actor takes before it removes a file that it has locked, if it does."""
    steps = [step for step in execution.steps if step.actor == A]
    for index, step in enumerate(steps):
        if not _REMOVALS.isdisjoint(step.action.marks):
            locks = [earlier for earlier in steps[:index] if not _LOCKS.isdisjoint(earlier.action.marks)]
            if any(conflict(lock.footprint, step.footprint) for lock in locks):
                return index
    return None


def around_removal(run: Run) -> Iterator[Execution]:
    """Run three actors in each schedule of the form above, and yield the executions."""
    alone = run(_in_phases())
    yield alone
    removal = steps_before_removal(alone)
    if removal is None:
        return

    overtaken = run(_in_phases((A, removal), (B, None)))
    yield overtaken
    steps_of_b = [step for step in overtaken.steps if step.actor == B]
    lock = next((index for index, step in enumerate(steps_of_b) if not _LOCKS.isdisjoint(step.action.marks)), None)
    if lock is None:
        return

    for pause in range(lock + 1, sum(step.actor == B for step in alone.steps)):
        yield run(_in_phases((A, removal), (B, lock), (A, None), (B, pause), (C, None)))


def _in_phases(*phases: tuple[int, int | None]) -> Chooser:
    """In each phase, an actor runs until it has taken that many steps in all, or else for as long as it can."""
    remaining = list(phases)

    def choose(steps: Sequence[ScheduledStep], enabled: tuple[int, ...]) -> int:
        while remaining:
            actor, total = remaining[0]
            if actor in enabled and (total is None or sum(step.actor == actor for step in steps) < total):
                return actor
            del remaining[0]
        return without_preemption(steps, enabled)

    return choose
