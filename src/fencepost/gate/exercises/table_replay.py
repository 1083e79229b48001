"""A faster ``replay`` for the exercises, whose models have up to a hundred thousand transitions.

Instead of running the calls that lead to a state, it writes the state into the tables through a second connection, so
one handle serves all transitions. One transition of each kind (``Scenario.kind``) is also repeated with an exception
raised in each of its fault hooks (``Model.hooks``).
"""

import contextlib
import math
import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.shrink import shrink_scenario
from fencepost.gate.engine.trial import Trial, compare_states
from fencepost.gate.exercises.problems import PartialCommit, TablesNotWritable, TransactionLeftOpen, WrongHooks
from fencepost.gate.exercises.rows import RowsUnavailable
from fencepost.gate.exercises.tables import StateConnection, TableState
from fencepost.gate.stats import STEPS, Stat
from fencepost.gate.techniques.replay import MAX_TRANSITIONS, Replay, TransitionChooser
from fencepost.gate.violations.problems import Problem, WrongResult, WrongState
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Raised
from fencepost.model.comparison import same_result
from fencepost.model.explore import Scenario, StateSpace
from fencepost.model.history import Operation
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.storage.sqlite.files import disable_durability
from fencepost.storage.sqlite.library import lock_in_memory

HOOK_ERRORS = Stat("errors in hooks", plural="exceptions injected in hooks")


class Planted(Exception):
    """The exception that is injected in a fault hook. The solution must let it propagate."""


@dataclass(frozen=True)
class _Step:
    """A transition to run, and what the model expects of it."""

    scenario: Scenario
    hooks: Mapping[str, bool]
    """The hooks that the call must reach, in order, and whether its change is committed at each."""
    failing_hook: str | None = None
    """The hook that raises ``Planted``, if any."""

    @property
    def expected_result(self) -> object:
        return self.scenario.result if self.failing_hook is None else Raised(Planted.__name__)

    @property
    def expected_hooks(self) -> list[str]:
        hooks = list(self.hooks)
        if self.failing_hook is None:
            return hooks
        return hooks[: hooks.index(self.failing_hook) + 1]

    @property
    def expected_state(self) -> object:
        is_committed = self.failing_hook is None or self.hooks[self.failing_hook]
        return self.scenario.after if is_committed else self.scenario.before


class TableReplay(Replay):
    """Runs each transition from a state that was written directly into the tables."""

    def __init__(self, table_state: TableState) -> None:
        self._table_state = table_state

    def replay_states(self, context: CheckContext, space: StateSpace, indices: Sequence[int]) -> None:
        # Compute all steps first: that is faster than alternating between the model and system calls.
        steps = _steps_from(context, space, indices)
        session = context.session
        lock_in_memory()
        session.snapshots.restore(session.snapshots.initial)
        session.call_log.note_state_written_directly()
        handle = session.clients.open()
        disable_durability(handle)
        with contextlib.closing(self._table_state.open_reader(session.address())) as tables:
            stepper = _Stepper(context, handle, tables)
            with on_failpoint(stepper.at_failpoint):
                for step in steps:
                    stepper.make(step)
                    context.stats[STEPS if step.failing_hook is None else HOOK_ERRORS] += 1


def _steps_from(context: CheckContext, space: StateSpace, indices: Sequence[int]) -> list[_Step]:
    # On SQLite, this replay is fast enough for all transitions.
    chooser = TransitionChooser(context, space, MAX_TRANSITIONS if context.target.storage.kind else math.inf)
    model = context.target.model
    steps = []
    for index in indices:
        for scenario in chooser.choose(space.scenarios(index)):
            hooks = model.hooked(scenario.before, scenario.call, scenario.after, scenario.result)
            steps.append(_Step(scenario, hooks))
            if hooks and scenario.transition in chooser.first_of_each_kind:
                steps += [_Step(scenario, hooks, failing_hook) for failing_hook in hooks]
    return steps


class _Stepper:
    """Runs steps on one handle, and reads the tables through another connection."""

    def __init__(self, context: CheckContext, handle: object, tables: StateConnection) -> None:
        self._context = context
        self._invoker = context.session.invoker
        self._model = context.target.model
        self._handle = handle  # an SQLite connection, a wrapper around one, or a connection to a server
        self._tables = tables
        self._state: object = self._model.empty  # what the tables hold
        # About the current step:
        self._failing_hook: str | None = None
        self._known_hooks: Mapping[str, bool] = {}
        self._called_hooks: list[str] = []
        self._changes_before = 0
        self._visible_states: list[object] = []

    def make(self, step: _Step) -> None:
        """Run the call, and raise ``Violation`` unless its result, hooks and state all match the model."""
        self._prepare(step)
        operation = self._invoker.call_in_this_thread(step.scenario.call)
        try:
            self._state = self._tables.read()
        except RowsUnavailable as error:
            self._state = str(error)  # the report shows it in place of the state
        if problem := self._find_problem(step, operation):
            raise self._violation(step, problem, operation)
        self._state = step.expected_state  # the two are equal, but ``_prepare`` compares by identity

    def _prepare(self, step: _Step) -> None:
        scenario = step.scenario
        if self._state is not scenario.before:
            try:
                self._tables.write(scenario.before)
            except RowsUnavailable as error:
                raise self._violation(step, TablesNotWritable(str(error)), operation=None) from None
        self._failing_hook = step.failing_hook
        self._known_hooks = self._model.hooks.get(scenario.call.function, {})
        self._called_hooks = []
        self._visible_states = []
        self._changes_before = self._total_changes()
        if isinstance(self._handle, sqlite3.Connection):
            # Replace the interceptor's trace callback, which is slower. A call that must change nothing needs none.
            self._handle.set_trace_callback(None if scenario.after is scenario.before else self._note_visible_state)

    def at_failpoint(self, failpoint: Failpoint) -> None:
        self._note_visible_state()
        if failpoint.kind is FailpointKind.HOOK and failpoint.text in self._known_hooks:
            self._called_hooks.append(failpoint.text)
            if failpoint.text == self._failing_hook:
                raise Planted

    def _note_visible_state(self, _statement: str = "") -> None:
        """If the call has committed something, record the state that a crash at this point would leave behind."""
        if not self._is_in_transaction() and self._total_changes() != self._changes_before:
            self._visible_states.append(self._tables.read())

    def _is_in_transaction(self) -> bool:
        return getattr(self._handle, "in_transaction", False)

    def _total_changes(self) -> int:
        """Return how many rows the handle has changed. It is always 0 on a server."""
        return getattr(self._handle, "total_changes", 0)

    def _find_problem(self, step: _Step, operation: Operation) -> Problem | None:
        scenario = step.scenario
        function = scenario.call.function
        if not same_result(operation.result, step.expected_result):
            return WrongResult(operation, (step.expected_result,))
        if self._called_hooks != step.expected_hooks:
            return WrongHooks(function, self._called_hooks, step.expected_hooks)
        if self._state != step.expected_state:
            return WrongState.between(self._state, step.expected_state)
        if self._is_in_transaction():
            return TransactionLeftOpen(function)
        for state in self._visible_states:
            if state not in (scenario.after, scenario.before, *self._model.between(scenario.before, scenario.call)):
                return PartialCommit(function, WrongState.between(state, scenario.after))
        return None

    def _violation(self, step: _Step, problem: Problem, operation: Operation | None) -> Violation:
        """Return the violation for a failed step, with a reproducer that reaches the state through real calls.

        The calls are shrunk if they also reproduce the problem. ``operation`` is None if the step failed before its
        call, in which case the reproducer only opens a handle.
        """
        session = self._context.session
        with on_failpoint(None):  # ``at_failpoint`` must not mistake these calls for part of the step
            if step.failing_hook is None:
                shrunk = shrink_scenario(session, step.scenario)
                if shrunk is not None:
                    return shrunk
            trial = Trial(session, step.scenario if operation else None)
        if operation:
            if step.failing_hook is not None:
                trial.remark(f"the {step.failing_hook} hook raises an exception in the next call:")
            trial.record_unchecked(operation)
        violation = trial.violation(problem)
        violation.state = compare_states(self._state, step.scenario.after)
        return violation
