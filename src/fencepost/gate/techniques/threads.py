"""Lets two threads share one handle: the second makes a few calls while the first is paused in the middle of its own.

The first thread pauses at each moment that ``moments`` finds. In every other round, the second thread pauses too, until
the first call returns. If one thread has to wait for the other, both continue. Threads can also switch within a C
function, so one part lets both run at full speed. If they hardly overlap that way, it falls back on pausing.

Some sequential order of the calls must explain their results, the final state, and the next call on the handle.
"""

from collections.abc import Sequence
from functools import partial

from fencepost.base.errors import Unsupported
from fencepost.gate.building_blocks.clock_readings import ThreadHandover
from fencepost.gate.building_blocks.moments import Moment, moments_of
from fencepost.gate.building_blocks.rivals import draw_rivals, have_overlapped, run_and_shrink
from fencepost.gate.engine.clients import FIRST_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Technique
from fencepost.gate.violations.faults import Fault, ThreadPreempted, ThreadsRacing
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.model.base import Call, Raised
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation
from fencepost.program.moments import no_moment
from fencepost.program.threads import at_once, preempt_at_moment

MAX_SCENARIOS = 8
ROUNDS = 4  # each round draws new rivals
RACES_PER_ROUND = 40  # at full speed, the calls rarely overlap, so try many times
MIN_OVERLAPS = RACES_PER_ROUND * ROUNDS // 2  # fewer calls than this overlap by accident, even on one CPU
FULL_SPEED = "full speed"
FIRST_MOMENT = "first moment"
"""A part for ``fencepost explore``. It shows only whether a second thread can use the handle at all."""
SQLITE_THREAD_ERROR = "in that same thread"  # from sqlite3, for a connection with check_same_thread=True

RIVAL_CALLS = Stat("calls in another thread", plural="concurrent calls", singular="concurrent call")


class Threads(Technique):
    name = "threads"
    summary = "Pauses a call at each possible thread switch, and runs other calls on the same handle."

    def parts(self, target: Target) -> Sequence[str]:
        return [*operation_parts(target), FULL_SPEED] if target.options.threads else []

    def run(self, context: CheckContext) -> None:
        at_full_speed = context.part == FULL_SPEED
        scenarios = context.short_scenarios if context.part in (FULL_SPEED, FIRST_MOMENT) else context.scenarios
        with context.session as session:
            for scenario in scenarios(MAX_SCENARIOS):
                if context.target.model.between(scenario.before, scenario.call):
                    continue  # the call commits more than once, so it is not atomic: ``interleave`` checks it
                if at_full_speed and _overlaps_at_full_speed(context, scenario):
                    continue
                moments = moments_of(session, scenario)
                _race_at_each_moment(context, scenario, moments[:1] if context.part == FIRST_MOMENT else moments)


def _overlaps_at_full_speed(context: CheckContext, scenario: Scenario) -> bool:
    """Race at full speed, and return whether enough calls have overlapped."""
    before = context.stats[RIVAL_CALLS]
    _race_at_each_moment(context, scenario, [None] * RACES_PER_ROUND)
    return context.stats[RIVAL_CALLS] - before >= MIN_OVERLAPS


def _race_at_each_moment(context: CheckContext, scenario: Scenario, moments: Sequence[Moment | None]) -> None:
    for round_number in range(ROUNDS):
        rival_pause = None
        if round_number % 2 == 1 and moments:
            rival_pause = context.random.choice(moments)
        rivals = draw_rivals(context.random, context.target.model, scenario)
        for moment in context.points(moments):
            operations = run_and_shrink(partial(_race, context.session, scenario, moment), rival_pause, rivals)
            context.count_fault(scenario.call, RIVAL_CALLS, len(operations))


def _race(
    session: Session, scenario: Scenario, moment: Moment | None, rival_pause: Moment | None, rivals: Sequence[Call]
) -> Sequence[Operation]:
    """Run the rivals in a second thread, at this moment or, with None, at full speed. Return those that raced."""
    trial = Trial(session, scenario)
    own_operations: list[Operation] = []
    rival_operations: list[Operation] = []
    handover = ThreadHandover(session.clock)

    def make_call() -> None:
        handover.add_this_thread()
        own_operations.append(trial.call(scenario.call))

    def make_rival_calls() -> None:
        handover.add_this_thread()
        for rival in filter(trial.can_call, rivals):
            rival_operations.append(trial.call(rival))  # noqa: PERF401 - keep those that were made if one raises

    session.clients.open()
    session.target.instruments.untrace_shared_connections()
    fault: Fault
    with session.clock.on_reading(handover.note_reading):
        if moment is None:
            fault = ThreadsRacing()
            at_once(make_call, make_rival_calls)
        else:
            fault = ThreadPreempted(moment.at, rival_pause.at if rival_pause else None)
            rival_matcher = rival_pause.matcher() if rival_pause else no_moment
            preempt_at_moment(make_call, moment.matcher(), make_rival_calls, rival_matcher)

    if any(map(_was_refused, rival_operations)):
        raise Unsupported("the handle cannot be used from a second thread")
    if rival_operations:
        (operation,) = own_operations
        trial.check(FaultEvent(fault, operation, tuple(rival_operations)))
        trial.check_recovery(clients=[FIRST_CLIENT])
    if moment is None:
        return [rival for rival in rival_operations if have_overlapped([*own_operations, rival])]
    return rival_operations


def _was_refused(operation: Operation) -> bool:
    return isinstance(operation.result, Raised) and SQLITE_THREAD_ERROR in operation.result.message
