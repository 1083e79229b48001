"""Changes the clock between two calls: daylight saving time begins or ends, or the clock is set back.

Many programs never run in a zone with daylight saving time, or on a clock that jumps, so each finding is a warning.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path
from zoneinfo import TZPATH

from fencepost.base.errors import ConfigError, Unsupported
from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.observer import probes_of
from fencepost.gate.engine.round_robin import round_robin
from fencepost.gate.inference.lock_model import Lock, LockModel
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.clock.changes import NOON, STEPS_BACK, ZONES, ClockPlan
from fencepost.gate.techniques.clock.comparison import Comparison, Deviation
from fencepost.gate.techniques.clock.runs import OBSERVE, Case, Runs
from fencepost.gate.violations.problems import AfterClockChange, ClockSource, UnreadableState, WrongResult, WrongState
from fencepost.gate.violations.timeline import ClockSet
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Call, Raised
from fencepost.model.clients import ClientCall
from fencepost.model.explore import Scenario

DAYLIGHT_SAVING = "daylight saving"
STEP_BACK = "step back"
MAX_CASES = 40
MAX_CASES_IN_OTHER_ZONES = 8
MIN_CASES = 6  # whatever the effort is: the shortest sequences are cheap, and show the most

CHANGES = Stat("clock changes", singular="clock change")
TIMELESS_CALLS = Stat("calls that read no clock", singular="call that reads no clock")
"""Counted if no call reads the time of day. Then there is nothing left to try, so the check is not skipped."""
NO_ZONES = "the machine has no time zone database; install the system package tzdata"


class Clock(Technique):
    name = "clock"
    summary = "Lets daylight saving time begin and end between two calls, and sets the clock back."
    profile = Profile(injects_faults=False, only_warns=True)

    def parts(self, target: Target) -> Sequence[str]:
        return [] if target.traits.has_plain_calls else [DAYLIGHT_SAVING, STEP_BACK]

    def run(self, context: CheckContext) -> None:
        instruments = context.target.instruments
        with context.session as session, instruments.watching(instruments.lock_timeout_ms, sql_follows_clock=True):
            try:
                _try_changes(context, Runs(session))
            except ConfigError as error:  # the other checks work without this technique, as on a server of the user's
                raise Unsupported(str(error)) from error


def _try_changes(context: CheckContext, runs: Runs) -> None:
    model = context.target.model
    if isinstance(model, LockModel):
        cases = _cases_for_lock(context, runs, model.lock)
    elif readers := _operations_that_read_a_clock(context, runs):
        cases = _cases(context, readers)
    else:
        return
    comparison = Comparison(context, runs)
    for case, plan in _trials(context, cases):
        deviation = comparison.deviation(case, plan)
        context.stats[CHANGES] += 1
        if deviation and (violation := _confirmed(Comparison(context, runs), case, plan, deviation)):
            raise violation


def _operations_that_read_a_clock(context: CheckContext, runs: Runs) -> Collection[str]:
    """Make each operation with each of its outcomes once, and watch the clocks."""
    operations = context.target.model.operations
    if context.target.storage.kind and runs.opening_reads_server_clock():
        return operations
    examples = {scenario.outcome: scenario for scenario in reversed(context.exploration.scenarios)}
    readers: set[str] = set()
    for scenario in examples.values():
        calls = (*scenario.prefix, scenario.call)
        run = runs.run(Case(calls, position=0, ending=len(calls)), ClockPlan(instant=NOON))
        readers.update(call.function for call, readings in zip(calls, run.readings, strict=True) if readings)
    if not readers:
        context.stats[TIMELESS_CALLS] += sum(len(scenario.prefix) + 1 for scenario in examples.values())
    return readers


def _cases_for_lock(context: CheckContext, runs: Runs, lock: Lock) -> list[Case]:
    """One handle takes the lock. After the change, another one asks for it: at once, or when it has expired."""
    held = (*lock.filling, ClientCall(lock.acquire, FIRST_CLIENT))
    attempt = ClientCall(lock.acquire, SECOND_CLIENT)
    sequels: list[tuple[Call, ...]] = [(attempt,), (ClientCall(lock.release, FIRST_CLIENT), attempt)]
    if context.part == DAYLIGHT_SAVING and (wait_s := context.target.options.wait_s):
        sequels.append((Call(WAIT, (wait_s,)), attempt))
    cases = [Case((*held, *sequel), position=len(held), ending=len(held) + len(sequel)) for sequel in sequels]
    if not any(runs.run(cases[0], ClockPlan(instant=NOON)).readings):
        context.stats[TIMELESS_CALLS] += len(cases[0].calls)
        return []
    return cases


def _cases(context: CheckContext, readers: Collection[str]) -> list[Case]:
    """Return the cases in which calls read the clock, the shortest first. The operations take turns."""
    by_operation: dict[str, dict[Case, None]] = {}
    for scenario in sorted(context.exploration.scenarios, key=_rank):
        calls = (*scenario.prefix, scenario.call)
        if context.part == STEP_BACK and any(call.function == WAIT for call in calls):
            continue  # whatever ends during a wait would merely end later
        ending = _ending(context.target, scenario)
        for position in _positions(calls, readers):
            by_operation.setdefault(scenario.call.function, {})[Case((*calls, *ending), position, len(calls))] = None
    return list(round_robin(map(list, by_operation.values())))


def _ending(target: Target, scenario: Scenario) -> Sequence[Call]:
    """Return the calls that read the state after a scenario."""
    if target.observer:
        return [OBSERVE]
    tickets = [call.ticket for call in (*scenario.prefix, scenario.call) if call.ticket is not None]
    return probes_of(target, [scenario.after], held=tickets).calls


def _rank(scenario: Scenario) -> tuple[int, bool, bool]:
    """Prefer short scenarios that repeat an operation, with other arguments: only then can the order be seen."""
    earlier = [call for call in scenario.prefix if call.function != WAIT]
    is_first_use = all(call.function != scenario.call.function for call in earlier)
    return len(earlier), is_first_use, scenario.call in earlier


def _positions(calls: Sequence[Call], readers: Collection[str]) -> Iterator[int]:
    """Yield the positions at which a change can matter: after a reading, and before another one."""
    readings = [index for index, call in enumerate(calls) if call.function in readers]
    for position in range(1, len(calls)):
        if readings and readings[0] < position <= readings[-1] and calls[position - 1].function != WAIT:
            yield position


def _trials(context: CheckContext, cases: Sequence[Case]) -> list[tuple[Case, ClockPlan]]:
    def pairs(plans: Sequence[ClockPlan], limit: int) -> list[tuple[Case, ClockPlan]]:
        chosen = cases[: max(MIN_CASES, round(limit * context.effort))]
        return [(case, plan) for plan in plans for case in chosen]

    if context.part == STEP_BACK:
        return pairs(STEPS_BACK, MAX_CASES)
    first_zone, *other_zones = ZONES
    if not any(Path(directory, first_zone.name).exists() for directory in TZPATH):
        context.coverage.limit = NO_ZONES
    other_plans = [plan for zone in other_zones for plan in zone.plans]
    return pairs(first_zone.plans, MAX_CASES) + pairs(other_plans, MAX_CASES_IN_OTHER_ZONES)


def _confirmed(comparison: Comparison, case: Case, plan: ClockPlan, deviation: Deviation) -> Violation | None:
    """Repeat the case up to its incorrect call, and without the calls that do not matter. It may have been chance."""
    case = case.up_to(deviation.index)
    repeated = comparison.deviation(case, plan)
    if repeated is None or repeated.index != deviation.index:
        return None
    for index in reversed(range(case.position, deviation.index)):
        shorter = case.without(index)
        found = comparison.deviation(shorter, plan)
        if found and found.index == len(shorter.calls) - 1:
            case = shorter
            repeated = found
    return _violation(plan, repeated)


def _violation(plan: ClockPlan, deviation: Deviation) -> Violation:
    run = deviation.run
    operation = run.operations[deviation.index]
    symptom: WrongResult | WrongState | UnreadableState
    if operation.call != OBSERVE:
        symptom = WrongResult(operation, (deviation.expected,) if deviation.repeats is None else ())
    elif isinstance(operation.result, Raised):
        symptom = UnreadableState(operation.result.error, operation.result.message)
    else:
        symptom = WrongState.between(run.results[deviation.index], deviation.expected)

    readings = list(chain.from_iterable(run.readings))
    sources = frozenset(reading.source for reading in readings)
    stacks = [reading.stack for reading in readings if reading.stack]
    stamps_files = ClockSource.FILE_TIMES in sources
    return Violation(
        AfterClockChange(symptom, plan.zone, sources, stacks[-1] if stacks else ()),
        steps=[replace(step, stamps_files=stamps_files) if isinstance(step, ClockSet) else step for step in run.steps],
        observation=repr(operation.result) if operation.call == OBSERVE else "",
    )
