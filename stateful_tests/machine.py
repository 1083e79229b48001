"""What the two state machines share. Their rules for the operations are in ``test_worker.py`` and ``test_client.py``.

Independent random calls rarely build anything: some claim soon jumps past all deadlines, and no two leases ever end at
the same moment. Three things take a sequence further, to several jobs in each status and several redrives:

- It begins with one of the *prefixes*, each of which leads to a named situation.
- It has a *swarm* configuration (Groce and others, "Swarm Testing", 2012): many parameters keep one option throughout.
  So in some sequences the clock stands still, and every job has one attempt. Hypothesis does the same with the rules.
- One rule repeats the latest changes, such as a claim, a finish and a redrive.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache, partial, update_wrapper
from types import ModuleType
from typing import Any, ClassVar

import pytest
from hypothesis import HealthCheck, Phase, event, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from chaos.targets import Target
from model.arguments import History
from model.calls import REOPEN, Call, Transition
from model.guarantees import find_breach
from model.operations import OPERATIONS, Operation
from stateful_tests.choices import Choice
from stateful_tests.comparison import Comparison, Mismatch
from stateful_tests.prefixes import Prefix, prefixes
from stateful_tests.scenarios import Program
from stateful_tests.shrinker import shrunk
from stateful_tests.situations import all_situations, situations_of
from stateful_tests.support import examples
from stateful_tests.violations import Violation, check_calls, violation

MAX_KILLS = 1  # in a sequence; each takes as long as dozens of calls
MAX_CYCLE = 4
MAX_REPETITIONS = 4
KEPT_INDICES = (None, None, 0, 0, 1, 2, 3)
"""Which option a parameter keeps throughout a sequence. With None, each call draws one."""

Swarm = Mapping[str, int | None]
"""One of ``KEPT_INDICES`` for the name of each parameter."""


@cache
def swarms(target: type[Target]) -> st.SearchStrategy[Swarm]:
    names = [name for operation in target.operations for name in operation.positions]
    return st.fixed_dictionaries(dict.fromkeys(names, st.sampled_from(KEPT_INDICES)))


@cache
def any_prefix(target: type[Target]) -> st.SearchStrategy[Prefix]:
    return st.just(()) | st.sampled_from(list(dict.fromkeys(prefixes(target).values())))


@st.composite
def calls(draw: st.DrawFn, name: str) -> Call:
    """Draw a call of this operation that suits the history and the swarm of the running machine.

    Two calls in three are meant to change a row, so one that would be refused gives way to a similar one. The third is
    an exception: one of its arguments is drawn whatever the swarm says, and the call is made as it is.
    """
    machine = draw(st.runner())
    operation = OPERATIONS[name]
    exception = draw(st.integers(0, 3 * len(operation.arguments)))
    indices = []
    values: list[object] = []
    for position, argument in enumerate(operation.arguments):
        options = operation.next_options(machine.history, values)
        kept = None if position == exception else machine.swarm[argument.name]
        indices.append(draw(st.integers(0, len(options) - 1)) if kept is None else kept % len(options))
        values.append(options[indices[-1]])
    if exception < len(operation.arguments):
        return Call(name, *values)
    return Choice(operation, tuple(indices)).effective_call_after(machine.history)


@st.composite
def added_calls(draw: st.DrawFn) -> Call:
    return draw(calls(draw(st.sampled_from(draw(st.runner()).operations_without_a_rule())).name))


@st.composite
def killed_calls(draw: st.DrawFn) -> Call:
    """Draw a call of any operation that has fault hooks, and the hook at which its process gets SIGKILL."""
    operation = draw(st.sampled_from(draw(st.runner()).killable_operations()))
    return draw(calls(operation.name)).with_kill(draw(st.sampled_from(list(operation.hooks))))


def if_worth_trying(name: str) -> Callable[[Any], Any]:
    """The precondition of a rule: some job has a status that the operation needs."""
    return precondition(lambda machine: OPERATIONS[name].is_worth_trying(machine.history))


class Machine(RuleBasedStateMachine):
    """Each rule makes calls in the model and in the program. After each call, the results and the rows must agree."""

    target: ClassVar[type[Target]]
    sequences: ClassVar[int]
    """How many Hypothesis draws at an effort of 1."""
    steps: ClassVar[int]
    """The most rules that it applies in one sequence."""

    def __init__(self, module: ModuleType, tally: "Tally") -> None:
        super().__init__()
        self.history = History(self.target.model.State())
        self.comparison = Comparison(self.target, module, self.history.state)
        self.path: list[Transition] = []
        self.tally = tally

    def teardown(self) -> None:
        self.comparison.close()
        self.tally.add(self.path)

    def check(self, call: Call) -> None:
        """Check the guarantees in the model. The program must have the same rows, so they hold there, too."""
        step = Transition(self.history, call.as_it_happens(self.history.state))
        self.path.append(step)
        if breach := find_breach(step):
            raise violation(self.target, self.comparison.module, self.path, breach)
        self.comparison.check(step.call)
        self.history = step.next_history()

    def operations_without_a_rule(self) -> list[Operation]:
        """An operation may have the name of something that all machines have, such as ``kill``."""
        added = [
            each for each in self.target.operations if hasattr(type(self), each.name) == hasattr(Machine, each.name)
        ]
        return [each for each in added if each.is_worth_trying(self.history)]

    def killable_operations(self) -> list[Operation]:
        if sum(step.call.killed_at is not None for step in self.path) >= MAX_KILLS:
            return []
        return [each for each in self.target.operations if each.hooks and each.is_worth_trying(self.history)]

    @initialize(data=st.data())
    def begin(self, data: st.DataObject) -> None:
        """Draw the swarm, and go straight to one of the situations, or to none. The other rules go on from there."""
        self.swarm = data.draw(swarms(self.target))
        for call in data.draw(any_prefix(self.target)):
            self.check(call)

    @precondition(operations_without_a_rule)
    @rule(call=added_calls())
    def added_operation(self, call: Call) -> None:
        """An operation that is added to ``model/operations.py`` needs no rule of its own."""
        self.check(call)

    @precondition(lambda self: any(step.changes_state for step in self.path))
    @rule(length=st.integers(1, MAX_CYCLE), times=st.integers(1, MAX_REPETITIONS))
    def repeat(self, length: int, times: int) -> None:
        """Make the same choices as in the latest calls that have changed a row."""
        changes = [step for step in self.path if step.changes_state]
        for choice in [Choice.of(step) for step in changes[-length:]] * times:
            if choice.operation.is_worth_trying(self.history):
                self.check(choice.effective_call_after(self.history))

    @precondition(lambda self: self.path and self.path[-1].changes_state)
    @rule()
    def resend(self) -> None:
        """Make the very same call again, as a caller does that has got no answer."""
        self.check(self.path[-1].call.with_kill(None))

    @precondition(killable_operations)
    @rule(call=killed_calls())
    def kill(self, call: Call) -> None:
        """Make the call in a real process, kill that at a hook, and go on with the reopened file."""
        self.check(call)

    @precondition(lambda self: self.path and self.comparison.steps[-1].call is not REOPEN)
    @rule()
    def reopen(self) -> None:
        self.comparison.check(REOPEN)


@dataclass
class Tally:
    """What the sequences of a run have covered."""

    records_situations: bool = False
    """For ``--hypothesis-show-statistics``. Naming the situations of a call takes longer than making it."""
    sequences: int = 0
    calls: int = 0

    def add(self, path: list[Transition]) -> None:
        self.sequences += 1
        self.calls += len(path)
        if self.records_situations:
            for situation in {name for step in path for name in situations_of(step)}:
                event(situation)


def run_prefixes(target: type[Target], module: ModuleType) -> None:
    """Run each prefix once, like an explicit example. The plainest come first, so a failure needs no shrinking."""
    for prefix in dict.fromkeys(prefixes(target).values()):
        check_calls(target, module, prefix)


def run_machine(machine: type[Machine], module: ModuleType, *, records_situations: bool = False) -> Tally:
    """Let Hypothesis draw sequences of calls. Shrink the first one that fails, and raise its failure."""
    tally = Tally(records_situations)
    factory: Any = update_wrapper(partial(machine, module, tally), machine)  # keeps @seed and @reproduce_failure
    usual = examples(machine.sequences)
    for_machine = settings(
        usual,
        stateful_step_count=machine.steps,
        phases=set(usual.phases) - {Phase.shrink},  # see shrinker.py
        suppress_health_check=list(HealthCheck),  # as by default for a state machine, whose examples are large
    )
    try:
        run_state_machine_as_test(factory, settings=for_machine)
    except (Mismatch, Violation) as failure:
        if Phase.shrink not in usual.phases:
            raise
        raise shrunk(failure, module) from None
    return tally


class Unchecked(AssertionError):
    """A machine has left out a function or a situation. The message says what to add."""


@pytest.mark.machine
class MachineTest:
    """Runs a machine, and checks that it has left out no function and no situation."""

    machine: ClassVar[type[Machine]]
    checked_elsewhere: ClassVar[tuple[str, ...]]
    """The public functions that are no operations, and have tests of their own."""

    def test_no_function_is_unchecked(self, programs: dict[str, Program]) -> None:
        program = programs[self.machine.target.name]
        if not program.target.is_shipped:
            pytest.skip("somebody else's solution may have public helpers")
        checked = {*self.checked_elsewhere, *(operation.name for operation in program.target.operations)}
        if unchecked := [name for name in program.public_functions() if name not in checked]:
            raise Unchecked(
                f"nothing checks {', '.join(unchecked)} of {program.target.file.name}\n\n"
                f"  to check an operation, add its model to model/{program.target.name}.py, "
                "and an Operation to model/operations.py; see docs/lease-queue.md\n"
                f"  for a function with tests of its own, add its name to {type(self).__name__}.checked_elsewhere\n"
                "  for a helper, begin its name with an underscore"
            )

    def test_sequences(self, programs: dict[str, Program], request: pytest.FixtureRequest) -> None:
        target = self.machine.target
        program = programs[target.name]
        run_prefixes(target, program.module)
        if missed := [name for name in all_situations(target) if name not in prefixes(target)]:
            raise Unchecked(
                f"no sequence has reached {'; '.join(missed)}\n\n"
                "  a call reaches its hooks only if its model changes a row, and returns something other than None\n"
                "  check the condition in stateful_tests/situations.py, and the options in model/arguments.py\n"
                "  if the situation lies several calls deep, also name the one before it"
            )
        has_statistics = request.config.getoption("hypothesis_show_statistics")
        tally = run_machine(self.machine, program.module, records_situations=has_statistics)
        counts = (
            f"{len(prefixes(target))} situations, and {tally.sequences:,} random sequences of {tally.calls:,} calls"
        )
        request.node.user_properties.append(("summary", f"{program.target.file.name}: {counts}"))

    test_sequences.is_hypothesis_test = True  # as on Machine.TestCase; --hypothesis-show-statistics looks for this
