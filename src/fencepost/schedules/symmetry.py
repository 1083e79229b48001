"""Halves the schedules of two actors that do the same.

Until one of them writes, both take the same steps as they do alone. So every schedule in which B writes first is the
mirror image of one in which A does, and B can be made to wait for A's first write.
"""

from collections.abc import Sequence

from fencepost.schedules.executions import Execution, Step
from fencepost.schedules.strategies import Chooser, Run


def without_mirror_images(run: Run, alone: Execution) -> Run:
    """Return a ``Run`` in which A always writes first. ``alone`` is an execution of one of the actors by itself."""
    writes = [any(access.writes for access in step.footprint) for step in alone.steps]
    if not any(writes):
        return run
    reads = writes.index(True)

    def allowed(steps: Sequence[Step], enabled: tuple[int, ...]) -> tuple[int, ...]:
        taken_by_a = sum(step.actor == 0 for step in steps)
        b_would_write_first = taken_by_a <= reads and len(steps) - taken_by_a == reads
        return (0,) if b_would_write_first and 0 in enabled else enabled

    def run_with_a_first(choose: Chooser) -> Execution:
        execution = run(lambda steps, enabled: choose(steps, allowed(steps, enabled)))
        for index, step in enumerate(execution.steps[: 2 * reads + 1]):
            step.enabled = allowed(execution.steps[:index], step.enabled)
        return execution

    return run_with_a_first
