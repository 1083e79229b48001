"""The task of a call is cancelled, as when a request times out; the program goes on, on the same handle and on others.

A call waits for something, again and again: it is cancelled when it begins to, or just when that is over; once more
while it cleans up; and after another task has made a call on the same handle. A call that returned all the same was
made; any other was made whole or not at all. Nobody is locked out, what the same handle does next is kept, and nothing
goes on once all is closed.
"""

import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from multiprocessing import RawValue
from typing import Any

from fencepost.engine.context import Work, by_operation
from fencepost.engine.trial import Trial
from fencepost.errors import Violation
from fencepost.model.base import INDETERMINATE, Call, Operation, Raised, Ticket, in_any_order
from fencepost.model.explore import Scenario
from fencepost.program.network import cancelled_unanswered
from fencepost.program.tools import cancelled
from fencepost.reproducer.render import Cancelled
from fencepost.storage.files import Files

coroutines = partial(by_operation, waits=True)
SCENES, ENDS, PATIENCE_S = 12, range(2, 60, 2), 0.5
CANCELLED = "tasks cancelled"
"""What is counted; and the part of other techniques that does it, too."""
NEVER = 10**6  # no call waits so often


def cancel(work: Work) -> None:
    known, every = set[object](), list[tuple[Scenario, int, int]]()
    with work.instance as instance:
        for scene in work.scenes(SCENES):
            if instance.system.waits(scene.call.function):
                moments = _cancelled(work, scene, [NEVER])
                instance.close()
                instance.loops.usual |= instance.loops.left or set()
                step = 2 if scene.sort in known else 1  # the beginning and the end of a wait mostly agree
                for moment in range(step, moments + 1, step):
                    work.count(scene.call, CANCELLED)
                    count = _cancelled(work, scene, [moment])
                    every += [(scene, moment, count)] if step == 1 else []
                known.add(scene.sort)
        for scene, moment, _ in every if not isinstance(instance.system.storage, Files) else ():
            work.did["early"] += _cancelled(work, scene, [moment], tool=cancelled_unanswered) >= moment
        for scene, moment, _ in every if instance.system.shared else ():
            other = scene.call._replace(ticket=scene.call.ticket and Ticket(1000))
            if in_any_order(instance.system.model, scene.before, [[scene.call], [other]]):
                work.did["beside another"] += _cancelled(work, scene, [moment], [other]) >= moment
        for scene, moment, count in every if "anyio" not in sys.modules else ():  # there, a cancelled task stays so
            for second in range(moment + 1, count + 1, 2):  # as the clean-up begins to wait
                work.did["twice"] += _cancelled(work, scene, [moment, second]) >= second


def within(disturb: Callable[[Work, Scenario], object], work: Work, *, adds_waits: bool) -> None:
    """Let another technique disturb calls whose tasks are cancelled, too: at the end of each wait, and then twice."""
    cleans_up = list[Any]()  # the scenes and moments after which a cancelled call waits again

    def attempt(scene: Scenario, lot: Any, patience_s: float) -> None:
        Cancelled.patience_s = patience_s
        work.chance.setstate(lot)
        disturb(work, scene)

    def comes_to(scene: Scenario, *moments: int) -> bool:
        try:
            count = _cancelled(work, scene, moments)
        except Violation:
            return False  # ``cancel`` tells it
        Cancelled.moments, Cancelled.came = moments, RawValue("i")
        if (always := count >= moments[-1]) or adds_waits:
            _patiently(partial(attempt, scene._replace(call=Cancelled(*scene.call)), work.chance.getstate()))
        work.count(scene.call, CANCELLED, Cancelled.came.value)
        cleans_up.extend([(scene, *moments)] * (count > moments[-1]))
        return always or Cancelled.came.value > 0

    with work.instance as instance:
        changes = {each.call.function: each for each in reversed(work.explored.short) if each.after != each.before}
        scenes = [each for name, each in changes.items() if instance.system.waits(name) and instance.reaches(each)]
        for scene in work.share(scenes):
            all(comes_to(scene, moment) for moment in ENDS)  # up to the first one that it never comes to
        for scene, moment in work.share(cleans_up) if "anyio" not in sys.modules else ():
            comes_to(scene, moment, moment + 1)


def _patiently(attempt: Callable[[float], Any]) -> Any:
    """If the attempt fails, try again with a pause after the cancellation: some libraries clean up a little later."""
    with suppress(Violation):
        return attempt(0)
    return attempt(PATIENCE_S)


def _cancelled(
    work: Work, scene: Scenario, at: Sequence[int], others: Sequence[Call] = (), tool: Any = cancelled
) -> int:
    """Cancel the call at these moments. Returns how many moments it had."""

    def attempt(patience_s: float) -> int:
        trial = Trial(instance := work.instance, scene)
        instance.open_two()
        instance.loops.left = None if work.part == CANCELLED else set()
        count, cut = instance.disturbed(tool, at, scene.call, others, patience_s)
        if isinstance(cut.done.result, Raised):
            cut = cut._replace(done=Operation(scene.call, INDETERMINATE))
        if count >= at[-1]:
            work.did["swallowed the cancellation"] += cut.done.result != INDETERMINATE and work.part != CANCELLED
            trial.judge(*cut.calls, cut=cut)
            trial.go_on(handles=(1, 0))
        if left := min(instance.loops.left or (), default=""):
            trial.story.append(left)
            raise trial.wrong(f"when all is closed, {left}").having(variants=())  # no model explains that
        return count

    return int(_patiently(attempt))
