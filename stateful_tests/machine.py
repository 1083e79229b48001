"""The rules of both state machines: an opening, a rule for each operation, a kill, and a reopening."""

from collections.abc import Callable
from functools import partial, update_wrapper
from types import ModuleType
from typing import Any, ClassVar

import pytest
from hypothesis import HealthCheck, event, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from chaos.targets import Target
from model.arguments import History
from model.calls import REOPEN, Call, Transition
from model.guarantees import find_breach
from model.operations import Operation
from stateful_tests.comparison import Comparison
from stateful_tests.openings import MAX_CALLS, Opening, openings
from stateful_tests.scenarios import Program, chooser
from stateful_tests.situations import all_situations, situations_of
from stateful_tests.support import SETTINGS
from stateful_tests.violations import check_calls, violation

MACHINE_SETTINGS = settings(
    SETTINGS,
    max_examples=150,
    stateful_step_count=20,  # the opening counts as one step
    suppress_health_check=list(HealthCheck),  # as by default for a state machine, whose examples are large
)


@st.composite
def any_opening(draw: st.DrawFn) -> Opening:
    """Draw the calls that lead to some situation. Most are drawn whole, but a failure shrinks toward none of them."""
    opening = draw(st.sampled_from(list(dict.fromkeys(openings(draw(st.runner()).target).values()))))
    # The range is far longer than any opening, so most lengths cut nothing off.
    return opening[: draw(st.integers(0, 4 * MAX_CALLS))]


@st.composite
def calls(draw: st.DrawFn, operation: Operation) -> Call:
    """Draw a call of this operation that suits the history of the running machine."""
    return Call.pick(operation, draw(st.runner()).history, chooser(draw))


@st.composite
def killed_calls(draw: st.DrawFn) -> Call:
    """Draw a call of any operation that has fault hooks, and the hook at which its process gets SIGKILL."""
    operation = draw(st.sampled_from(draw(st.runner()).killable_operations()))
    return draw(calls(operation)).with_kill(draw(st.sampled_from(list(operation.hooks))))


class Machine(RuleBasedStateMachine):
    """Each rule makes calls in the model and in the program. After each call, the results and the rows must agree."""

    target: ClassVar[type[Target]]

    def __init__(self, module: ModuleType) -> None:
        super().__init__()
        self.history = History(self.target.model.State())
        self.comparison = Comparison(self.target, module, self.history.state)
        self.path: list[Transition] = []

    def teardown(self) -> None:
        self.comparison.close()

    def check(self, call: Call) -> None:
        """Check the guarantees in the model. The program must have the same rows, so they hold there, too."""
        step = Transition(self.history, call.as_it_happens(self.history.state))
        self.path.append(step)
        if breach := find_breach(step):
            raise violation(self.target, self.comparison.module, self.path, breach)
        self.comparison.check(step.call)
        self.history = step.next_history()
        for situation in situations_of(step):
            event(situation)

    def killable_operations(self) -> list[Operation]:
        return [each for each in self.target.operations if each.hooks and each.is_worth_trying(self.history)]

    # Rules

    def __init_subclass__(cls) -> None:
        """Add a rule for each operation. Hypothesis finds the rules among the attributes of the class."""
        for operation in cls.target.operations:
            if hasattr(Machine, operation.name):
                raise TypeError(f"the rule for the operation {operation.name} would replace Machine.{operation.name}")
            setattr(cls, operation.name, _rule_for(operation))

    @initialize(opening=any_opening())
    def begin(self, opening: Opening) -> None:
        """Go straight to one of the situations. The other rules go on from there."""
        for call in opening:
            self.check(call)

    @precondition(killable_operations)
    @rule(call=killed_calls())
    def kill(self, call: Call) -> None:
        """Make the call in a real process, kill that at a hook, and go on with the reopened file."""
        self.check(call)

    @rule()
    def reopen(self) -> None:
        self.comparison.check(REOPEN)


def _rule_for(operation: Operation) -> Callable[..., None]:
    def check(self: Machine, call: Call) -> None:
        self.check(call)

    check.__name__ = operation.name  # Hypothesis tells rules apart by their names
    if_worth_trying = precondition(lambda self: operation.is_worth_trying(self.history))
    return if_worth_trying(rule(call=calls(operation))(check))


def run_openings(target: type[Target], module: ModuleType) -> None:
    """Run each opening once, like an explicit example. The plainest come first, so a failure needs no shrinking."""
    for opening in dict.fromkeys(openings(target).values()):
        check_calls(target, module, opening)


def run_machine(machine: type[Machine], module: ModuleType) -> None:
    """Let Hypothesis draw sequences of calls, and shrink the first one that fails."""
    factory: Any = update_wrapper(partial(machine, module), machine)  # keeps @seed and @reproduce_failure
    run_state_machine_as_test(factory, settings=MACHINE_SETTINGS)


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
        if program.target.file.resolve() != program.target.shipped().file.resolve():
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
        run_openings(target, program.module)
        if missed := [name for name in all_situations(target) if name not in openings(target)]:
            raise Unchecked(
                f"no sequence has reached {'; '.join(missed)}\n\n"
                "  a call reaches its hooks only if its model changes a row, and returns something other than None\n"
                "  check the condition in stateful_tests/situations.py, and the options in model/arguments.py\n"
                "  if the situation lies several calls deep, also name the one before it"
            )
        run_machine(self.machine, program.module)
        counts = f"{len(openings(target))} situations, and {MACHINE_SETTINGS.max_examples} random sequences"
        request.node.user_properties.append(("summary", f"{program.target.file.name}: {counts}"))

    test_sequences.is_hypothesis_test = True  # as on Machine.TestCase; --hypothesis-show-statistics looks for this
