"""Checks the effects of a trial, by making its calls again in sequence and without faults.

The model says which orders of the calls explain their results and the final state. The effects of the trial must be
those of one of these orders. If the orders are too many, or cannot all be repeated, the trial is only counted.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from typing import Any

from fencepost.base.declarations import Delivery
from fencepost.base.effect_calls import ANY, count_matches
from fencepost.base.host.idle import IDLE_POLL_S, poll_until_idle, real_sleep
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.traces import EffectCall
from fencepost.gate.engine.call_log import CallLog
from fencepost.gate.engine.clients import Clients
from fencepost.gate.engine.invoker import Invoker
from fencepost.gate.engine.snapshots import NEVER_OPENED, Snapshots
from fencepost.gate.stats import Stat
from fencepost.gate.target.effects import EffectStubs
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import WrongEffects
from fencepost.model.base import WAIT, Call, Raised
from fencepost.model.effects import Attempt, Discrepancy
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.model.orders import Order, orders_of

MAX_ORDERS = 400  # including repetitions, of which calls that fail cause many
MAX_DISTINCT_ORDERS = 30  # each costs a run; four calls that commute have 24
CONFIRMING_RUNS = 8  # before a finding, so that an argument that is chosen at random shows that it is
CLOCK_SHIFT_S = 0.0011  # for a repeated run, so that a time among the arguments shows that it is one

UNCOMPARED = Stat("trials whose effects were not compared", is_trial=False)

_ENDING_TRIGGERS = (Trigger.KILL, Trigger.CTRL_C, Trigger.SIGNAL, Trigger.CANCELLATION)
_KIND_ORDER = (Kind.ORPHANED_EFFECT, Kind.DUPLICATE_EFFECT, Kind.LOST_EFFECT)

_Calls = tuple[tuple[Call, int], ...]
"""Calls in sequence, each with its client."""


class _NotComparableError(Exception):
    """Not every order that explains a trial can be run."""


@dataclass(frozen=True)
class AcceptedTrial:
    """A trial whose results and final state the model allows."""

    scenario: Scenario | None
    never_opened: bool
    prefix: Sequence[Operation]
    history: Sequence[Operation]
    """The operations after the prefix."""
    starts: Collection[Any]
    """The states that the model may be in after the prefix."""
    ends: Collection[Any]
    """Those that it may be in at the end, given what the storage holds."""


@dataclass
class _Run:
    """What some calls did in sequence."""

    operations: list[Operation]
    repetitions: int = 0

    @property
    def effects(self) -> list[EffectCall]:
        return _effects_of(self.operations)

    @property
    def effects_by_call(self) -> list[list[EffectCall]]:
        return [_effects_of([operation]) for operation in self.operations]


class EffectOracle:
    """Belongs to a session, whose storage it uses for the sequential runs. It remembers their effects."""

    def __init__(
        self,
        target: Target,
        effects: EffectStubs,
        clients: Clients,
        invoker: Invoker,
        snapshots: Snapshots,
        call_log: CallLog,
    ) -> None:
        self.uncompared_count = 0
        """The number of trials in which an effect happened, but about which nothing could be concluded."""
        self._model = target.model
        self._clock = target.instruments.clock
        self._recovers_in_open = bool(target.recovered_parts)
        self._effects = effects
        self._rules = effects.new_rules()
        self._clients = clients
        self._invoker = invoker
        self._snapshots = snapshots
        self._call_log = call_log
        self._runs: dict[object, _Run] = {}

    def check(self, outcome: AcceptedTrial) -> WrongEffects | None:
        """Return what is wrong with the effects, if anything. This leaves the storage in an unspecified state."""
        history = outcome.history
        if not any(operation.contended or _had_fault(operation) for operation in history):
            return None  # such a run defines what is correct
        try:
            return self._confirmed_problem(outcome)
        except _NotComparableError:
            if _effects_of(history):
                self.uncompared_count += 1
            return None

    def _confirmed_problem(self, outcome: AcceptedTrial) -> WrongEffects | None:
        if any(operation.trace is None and operation.call.function != WAIT for operation in outcome.history):
            raise _NotComparableError  # a process has exited without telling what it did
        orders = self._orders(outcome)
        for repetitions in (0, 1, CONFIRMING_RUNS):  # each may show that what differs is volatile
            if self._find_problem(outcome, orders, repetitions) is None:
                return None
        for _ in poll_until_idle():  # a thread may be about to show that it makes an effect in the background
            real_sleep(IDLE_POLL_S)
        return self._find_problem(outcome, orders, repetitions=CONFIRMING_RUNS)

    def _orders(self, outcome: AcceptedTrial) -> list[Order]:
        """Return all orders that explain the outcome."""
        found = list(islice(orders_of(self._model, outcome.history, outcome.starts, outcome.ends), MAX_ORDERS))
        distinct = list(dict.fromkeys(found))
        is_complete = len(found) < MAX_ORDERS and len(distinct) <= MAX_DISTINCT_ORDERS
        if not distinct or not is_complete or not all(order.is_sequential for order in distinct):
            raise _NotComparableError
        return distinct

    def _find_problem(self, outcome: AcceptedTrial, orders: Sequence[Order], repetitions: int) -> WrongEffects | None:
        closest: list[tuple[tuple[int, ...], WrongEffects]] = []
        for order in orders:
            run = self._run(outcome, order.positions, repetitions)
            if order.state not in final_states(self._model, in_sequence(run.operations), outcome.starts):
                raise _NotComparableError  # the model leaves the code a choice, and this time it has made another one
            attempts = [
                _attempt(each, took_effect=index in order.positions) for index, each in enumerate(outcome.history)
            ]
            usual = self._usual_effects(outcome, order, repetitions)
            self._rules.deliveries.update(dict.fromkeys(self._effects.abandoned, Delivery.UNCHECKED))
            discrepancies = self._rules.compare(attempts, run.effects_by_call, usual)
            if not discrepancies:
                return None
            worst = min(discrepancies, key=lambda each: _KIND_ORDER.index(each.kind))
            rank = (len(discrepancies), _KIND_ORDER.index(worst.kind), -len(order.positions))
            closest.append((rank, self._problem(outcome, attempts, run, usual, worst)))
        return min(closest, key=lambda pair: pair[0])[1]

    def _usual_effects(self, outcome: AcceptedTrial, order: Order, repetitions: int) -> list[EffectCall]:
        """Return the effects that each call would have had if it had run alone, at the time when it began."""
        history = outcome.history
        repetitions = max(repetitions, 1)  # or an effect with a random argument would seem to be an unusual one
        usual = []
        for position, operation in enumerate(history):
            if _effects_of([operation]):
                earlier = [other for other in order.positions if history[other].end < operation.start]
                usual += self._run(outcome, [*earlier, position], repetitions).effects
        return usual

    def _run(self, outcome: AcceptedTrial, positions: Iterable[int], repetitions: int) -> _Run:
        """Return what these operations do in sequence, after repeating them to learn what differs from run to run."""
        operations = [outcome.history[position] for position in positions]
        calls = tuple((Call(*operation.call), operation.client) for operation in operations)  # without a cancellation
        key = (outcome.scenario.prefix if outcome.scenario else (), outcome.never_opened, calls)
        if key not in self._runs:
            self._runs[key] = self._make(outcome, calls, shift_s=0)
        run = self._runs[key]
        while run.repetitions < repetitions:
            run.repetitions += 1
            for name in self._rules.learn(run.effects, self._make(outcome, calls, CLOCK_SHIFT_S).effects):
                self._effects.abandon(name, "their number differs between two runs of the same operations")
        return run

    def _make(self, outcome: AcceptedTrial, calls: _Calls, shift_s: float) -> _Run:
        self._clients.close()
        self._snapshots.go_to(outcome.scenario)
        if outcome.never_opened:
            self._snapshots.restore(NEVER_OPENED)
        self._clock.advance(shift_s)
        if self._recovers_in_open:
            for _call, client in calls:
                self._clients.open(client)  # after the first call, that would be a restart
        operations = []
        for call, client in calls:
            if self._call_log.has_tickets_for(call):
                operations.append(self._invoker.call(call, client))
                self._call_log.completed.append(operations[-1])  # for the report, if a later call hangs
        self._clients.close()
        return _Run(operations)

    def _problem(
        self,
        outcome: AcceptedTrial,
        attempts: Sequence[Attempt],
        run: _Run,
        usual: Sequence[EffectCall],
        discrepancy: Discrepancy,
    ) -> WrongEffects:
        effect = discrepancy.effect
        earlier = _effects_of(outcome.prefix)
        actual_texts = [str(each) for each in (*earlier, *_effects_of(outcome.history))]
        expected_texts = [str(each) for each in (*earlier, *run.effects)]
        pattern = f"{effect.name}({ANY})"
        surplus = count_matches(pattern, actual_texts) - count_matches(pattern, expected_texts)
        if surplus == 0 or (surplus < 0) != (discrepancy.kind is Kind.LOST_EFFECT):  # only the arguments show it
            pattern = str(self._rules.stable_arguments(effect))

        culprit = None if discrepancy.attempt is None else attempts[discrepancy.attempt]
        relaxed = replace(self._rules, deliveries={**self._rules.deliveries, effect.name: Delivery.AT_LEAST_ONCE})
        return WrongEffects(
            kind=discrepancy.kind,
            effect=effect,
            operation=None if discrepancy.attempt is None else outcome.history[discrepancy.attempt],
            has_failed=culprit is not None and culprit.had_fault and not culprit.took_effect,
            is_repeatable=discrepancy not in relaxed.compare(attempts, run.effects_by_call, usual),
            is_compensated=effect.name in self._rules.compensations,
            sequel=_unusual_sequel(effect, culprit.effects, usual) if culprit else "",
            pattern=pattern,
            actual_count=count_matches(pattern, actual_texts),
            expected_count=count_matches(pattern, expected_texts),
        )


def _unusual_sequel(effect: EffectCall, effects: Sequence[EffectCall], usual: Sequence[EffectCall]) -> str:
    """Return the name of the first of the effects after this one that only handles an error, if there is one."""
    usual_names = {each.name for each in usual}
    return next((each.name for each in effects[effects.index(effect) + 1 :] if each.name not in usual_names), "")


def _attempt(operation: Operation, *, took_effect: bool) -> Attempt:
    has_failed = isinstance(operation.result, Raised) and not took_effect
    faults = operation.trace.faults if operation.trace else []
    return Attempt(
        _effects_of([operation]),
        took_effect=took_effect,
        had_fault=has_failed or _had_fault(operation),
        has_ended=not any(fault.trigger in _ENDING_TRIGGERS for fault in faults),
    )


def _had_fault(operation: Operation) -> bool:
    if operation.call.function == WAIT:
        return False
    return operation.result is INDETERMINATE or bool(operation.trace and operation.trace.faults)


def _effects_of(operations: Iterable[Operation]) -> list[EffectCall]:
    return [effect for operation in operations if operation.trace for effect in operation.trace.effects]
