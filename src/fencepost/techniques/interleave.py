"""Pauses a call at each of its failpoints, while a second client makes a few calls: the rivals.

In every other round, the first rival pauses at a failpoint too, until the call has returned. If the call is a
coroutine, rivals also run in another task on the same handle, at the end of each wait of the call.

Some sequential order of all calls must explain their results and the final state. Any call may also fail with a lock
error.
"""

import contextlib
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from fencepost.engine.clients import SECOND_CLIENT
from fencepost.engine.context import CheckContext
from fencepost.engine.exploration import operation_parts
from fencepost.engine.session import Session
from fencepost.engine.tasks import TaskPlan
from fencepost.engine.trial import Trial, failpoints_of
from fencepost.failpoints import Failpoint, FailpointKind, at_failpoint, on_blocked
from fencepost.model.base import LOCKED, Call
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation
from fencepost.program.tasks import meanwhile
from fencepost.reproducer.faults import BothPaused, Interleaved, TaskOvertaken
from fencepost.stats import Stat
from fencepost.target.target import Target
from fencepost.techniques.base import ScenarioTechnique
from fencepost.techniques.rivals import draw_rivals, run_and_shrink
from fencepost.techniques.second_client import SecondClient
from fencepost.timeline import Fault, FaultEvent

MAX_SCENARIOS = 12
ROUNDS = 16  # each round draws new rivals for every scenario
TASK_ROUND_INTERVAL = 4  # rivals in tasks are slow, so only every fourth round has them
ROUNDS_ON_NEW_HANDLES = 2  # one with a pausing rival and one without; later rounds may reuse handles
RIVAL_FAILPOINTS = 8  # a rival pauses at one of its first failpoints; if it has fewer, it runs to its end
MAX_WAITS = 99  # a coroutine that waits more often than this is polling

INTERLEAVINGS = Stat("interleavings")
RIVAL_CALLS = Stat("calls within another", plural="concurrent calls", singular="concurrent call")

_Race = Callable[[Session, Scenario, int, int | None, Sequence[Call]], Sequence[Operation]]
"""``_race_on_two_handles`` or ``_race_in_two_tasks``."""


class Interleave(ScenarioTechnique):
    name = "interleave"
    summary = "Pauses a call at each failpoint, and runs other calls on a second handle in the meantime."
    adds_waits = True

    def parts(self, target: Target) -> Sequence[str]:
        return [] if target.options.single_client else operation_parts(target)

    def run(self, context: CheckContext) -> None:
        with context.session:
            _Search(context).run()

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        rivals = draw_rivals(context.random, context.target.model, scenario)
        _try_each_failpoint(context, scenario, rivals, rival_pauses=[None])


def try_all_schedules_of_pair(context: CheckContext, scenario: Scenario, rival: Call) -> None:
    """Run one rival at each failpoint of the call: first to its end, then pausing at each of its own failpoints."""
    _try_each_failpoint(context, scenario, [rival], rival_pauses=[None, *range(RIVAL_FAILPOINTS)])


def _try_each_failpoint(
    context: CheckContext, scenario: Scenario, rivals: Sequence[Call], rival_pauses: Sequence[int | None]
) -> None:
    failpoint_count = len(failpoints_of(context.session, scenario))
    for rival_pause in rival_pauses:
        for number in range(failpoint_count):
            operations = _race_on_two_handles(context.session, scenario, number, rival_pause, rivals)
            _count(context, scenario, operations)


@dataclass
class _Subject:
    """A scenario, and where its call can be paused."""

    scenario: Scenario
    groups: list[list[int]]
    """The numbers of the call's failpoints, in groups of equivalent ones. A round picks one from each group."""
    waits: int = MAX_WAITS
    """How often the call waits at most, if it is a coroutine."""

    @property
    def failpoint_count(self) -> int:
        return sum(map(len, self.groups))


class _Search:
    """Tries every scenario once in each round, so that each gets a turn even if the time runs out."""

    def __init__(self, context: CheckContext) -> None:
        self._context = context
        self._session = context.session
        self._round_number = 0
        self._subjects: list[_Subject] = []
        # These map the outcome of a scenario to the points at which every rival was locked out. Later rounds skip them.
        self._locked_failpoints: defaultdict[Hashable, set[int]] = defaultdict(set)
        self._locked_waits: defaultdict[Hashable, set[int]] = defaultdict(set)

    def run(self) -> None:
        for round_number in range(ROUNDS):
            self._round_number = round_number
            self._context.coverage.stage = f"round {round_number + 1} of {ROUNDS}"
            subjects = self._survey() if round_number == 0 else self._subjects
            for subject in subjects:
                self._race_handles(subject)
            if round_number % TASK_ROUND_INTERVAL == 0:
                self._race_all_tasks()

    def _survey(self) -> Iterator[_Subject]:
        """Yield the subjects as they are found, so that the first one is raced before the others are set up."""
        for scenario in self._context.scenarios(MAX_SCENARIOS):
            groups = self._session.reuse.survey(scenario, partial(_failpoint_groups, self._session, scenario))
            subject = _Subject(scenario, groups)
            self._subjects.append(subject)
            yield subject

    def _race_handles(self, subject: _Subject) -> None:
        """Run new rivals on a second handle, at one failpoint of each group."""
        context = self._context
        rivals = draw_rivals(context.random, context.target.model, subject.scenario)
        # Rounds come in pairs, which pause the call at the same failpoints. In the second, the rival pauses too.
        pair_number, is_second = divmod(self._round_number, 2)
        rival_pause = context.random.randrange(RIVAL_FAILPOINTS) if is_second else None
        numbers = {group[pair_number % len(group)] for group in subject.groups}
        locked = self._locked_failpoints[subject.scenario.outcome]
        for number in sorted(numbers - locked):
            operations = self._run_race(_race_on_two_handles, subject, number, rivals, rival_pause)
            if not operations:
                break
            if _are_locked_out(operations):
                locked.add(number)

    def _race_all_tasks(self) -> None:
        target = self._context.target
        for subject in self._subjects:
            if target.options.shared and target.is_coroutine(subject.scenario.call.function):
                self._race_tasks(subject)
        if self._session.clients.loops.in_use:
            self._session.clients.close()  # a connection that tasks have shared is no longer traced, so replace it

    def _race_tasks(self, subject: _Subject) -> None:
        """Run new rivals in a second task, after each wait of the call."""
        rivals = draw_rivals(self._context.random, self._context.target.model, subject.scenario)
        locked = self._locked_waits[subject.scenario.outcome]
        for number in sorted(set(range(subject.waits)) - locked):
            operations = self._run_race(_race_in_two_tasks, subject, number, rivals)
            if not operations:
                if number > 0:  # at 0, the reason may be that none of these rivals is a coroutine
                    subject.waits = number
                break
            if _are_locked_out(operations):
                locked.add(number)

    def _run_race(
        self, race: _Race, subject: _Subject, number: int, rivals: Sequence[Call], rival_pause: int | None = None
    ) -> Sequence[Operation]:
        """Run and count a race at the point with this number. Return the operations of the rivals that ran."""
        self._context.coverage.position = f"failpoint {number + 1} of {subject.failpoint_count}"
        may_reuse = self._round_number >= ROUNDS_ON_NEW_HANDLES

        def run_trial(pause: int | None, calls: Sequence[Call]) -> Sequence[Operation]:
            trial = partial(race, self._session, subject.scenario, number, pause, calls)
            return self._session.reuse.run(trial, may_reuse=may_reuse)

        operations = run_and_shrink(run_trial, rival_pause, rivals)
        _count(self._context, subject.scenario, operations)
        return operations


def _count(context: CheckContext, scenario: Scenario, rivals: Sequence[Operation]) -> None:
    if rivals:
        context.count_fault(scenario.call, INTERLEAVINGS)
        context.count_fault(scenario.call, RIVAL_CALLS, len(rivals))


def _are_locked_out(operations: Sequence[Operation]) -> bool:
    return all(operation.result == LOCKED for operation in operations)


def _failpoint_groups(session: Session, scenario: Scenario) -> list[list[int]]:
    """Group the failpoints of a call so that no row is read or written between the failpoints of one group.

    These failpoints are equivalent only if the rows are the whole state. So unless the target has a direct state, each
    failpoint is a group of its own.
    """
    groups: list[list[int]] = []
    group: list[int] = []
    for number, failpoint in enumerate(failpoints_of(session, scenario)):
        group.append(number)
        if not session.target.direct_state or _may_touch_rows(failpoint):
            groups.append(group)
            group = []
    if group:
        groups.append(group)
    return groups


def _may_touch_rows(failpoint: Failpoint) -> bool:
    if failpoint.kind in (FailpointKind.FILE_OPEN, FailpointKind.HOOK):
        return False
    return not failpoint.text.startswith("PRAGMA")


def _race_on_two_handles(
    session: Session, scenario: Scenario, number: int, rival_pause: int | None, rivals: Sequence[Call]
) -> Sequence[Operation]:
    """Run the rivals at the failpoint with this number, and return their operations.

    Unless ``rival_pause`` is None, the first rival pauses at its own failpoint with that number.
    """
    trial = Trial(session, scenario)
    second_client = SecondClient(session)
    opening_failpoints = session.clients.open_and_count_failpoints()
    session.clients.open(SECOND_CLIENT)
    rival_operations: list[Operation] = []

    def make_rival_calls() -> None:
        for rival in filter(trial.can_call, rivals):
            with contextlib.ExitStack() as stack:
                is_first = not rival_operations
                if is_first and rival_pause is not None:
                    stack.enter_context(at_failpoint(rival_pause, lambda _: second_client.pause()))
                rival_operations.append(session.invoker.call_in_this_thread(rival, SECOND_CLIENT))
            if rival_operations[-1].result == LOCKED:
                break  # the next rival would meet the same lock, and some libraries wait a long time for it

    def switch_to_rivals(failpoint: Failpoint) -> None:
        trial.remark(f"the other call runs just before {failpoint.text.strip()}")
        second_client.start(make_rival_calls)

    try:
        with at_failpoint(number, switch_to_rivals), on_blocked(second_client.resume):
            operation = trial.call(scenario.call)
        trial.record_unchecked(operation)  # only for the report of a hang, in case the rivals never finish
    finally:  # even if the deadline interrupts the call
        second_client.finish()
    trial.steps.pop()  # they have finished, so the call is recorded together with them below
    if not rival_operations:
        return []

    # A reproducer opens new handles, and counts statements from 1.
    statement = opening_failpoints + number + 1
    fault: Fault = Interleaved(statement)
    if second_client.has_paused:
        rival_statement = None if rival_pause is None else opening_failpoints + rival_pause + 1
        fault = BothPaused(statement, rival_statement)
    trial.check(FaultEvent(fault, operation, tuple(rival_operations)))
    trial.check_final_state()
    return rival_operations


def _race_in_two_tasks(
    session: Session, scenario: Scenario, number: int, _rival_pause: int | None, rivals: Sequence[Call]
) -> Sequence[Operation]:
    """Run the rivals in another task on the same handle after the wait with this number. Return their operations."""
    trial = Trial(session, scenario)
    session.clients.open()
    moment = 2 * (number + 1)  # a wait has two moments: its start and its end
    fault = TaskOvertaken((moment,))
    coroutines = [rival for rival in rivals if session.target.is_coroutine(rival.function)]
    outcome = session.tasks.run(scenario.call, TaskPlan(tool=meanwhile, moments=[moment], rivals=coroutines), fault)
    if outcome.moment_count < moment:
        return []
    trial.check(FaultEvent(fault, outcome.operation, tuple(outcome.rivals)))
    trial.check_final_state()
    return outcome.rivals
