"""The rules of both state machines: a steered opening, a rule for each operation, a kill, and a reopening."""

from collections import Counter
from collections.abc import Callable
from functools import partial, update_wrapper
from types import ModuleType
from typing import Any, ClassVar

import pytest
from hypothesis import HealthCheck, Phase, event, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from chaos.targets import REOPEN, Call, State, Target
from model.arguments import History
from model.operations import Operation
from stateful_tests.comparison import Comparison
from stateful_tests.scenarios import Program, chooser
from stateful_tests.situations import all_situations
from stateful_tests.steering import Steering
from stateful_tests.support import SETTINGS

MACHINE_SETTINGS = settings(
    SETTINGS,
    max_examples=50,  # with these, ten or more sequences usually reach even the rarest situation
    stateful_step_count=15,  # the steered opening counts as one step
    phases=set(SETTINGS.phases) - {Phase.shrink},  # shrinking.py does that
    suppress_health_check=list(HealthCheck),  # as by default for a state machine, whose examples are large
)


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

    def __init__(self, module: ModuleType, coverage: Counter[str]) -> None:
        super().__init__()
        self.history = History(self.target.model.State())
        self.comparison = Comparison(self.target, module, self.history.state)
        self.steering = Steering(self.target)
        self.coverage = coverage

    def teardown(self) -> None:
        self.comparison.close()
        for situation in self.steering.reached:
            self.coverage[situation] += 1
            event(situation)

    def check(self, call: Call) -> None:
        step = self.comparison.check(call)
        self.check_invariants_of_model(self.history.state, self.comparison.state, step.call, step.expected)
        self.steering.record(self.history, step.call)
        self.history = self.target.advance(self.history, step.call)

    def check_invariants_of_model(self, before: State, after: State, call: Call, result: object) -> None:
        """Assert what must hold after every call. The program has the same rows, so that holds for it, too."""
        raise NotImplementedError

    def killable_operations(self) -> list[Operation]:
        return [each for each in self.target.operations if each.hooks and each.is_worth_trying(self.history)]

    # Rules

    def __init_subclass__(cls) -> None:
        """Add a rule for each operation. Hypothesis finds the rules among the attributes of the class."""
        for operation in cls.target.operations:
            if hasattr(Machine, operation.name):
                raise TypeError(f"the rule for the operation {operation.name} would replace Machine.{operation.name}")
            setattr(cls, operation.name, _rule_for(operation))

    @initialize(data=st.data())
    def steer(self, data: st.DataObject) -> None:
        """Begin with as many steered calls as there are situations. The other rules go on from there."""
        for _ in all_situations(self.target):
            self.check(data.draw(self.steering.next_calls(self.history)))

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


def run_machine(machine: type[Machine], module: ModuleType) -> Counter[str]:
    """Run a machine on a program. Return the number of sequences that have reached each situation."""
    coverage = Counter(dict.fromkeys(all_situations(machine.target), 0))
    factory: Any = update_wrapper(partial(machine, module, coverage), machine)  # keeps @seed and @reproduce_failure
    run_state_machine_as_test(factory, settings=MACHINE_SETTINGS)
    return coverage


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
        program = programs[self.machine.target.name]
        coverage = run_machine(self.machine, program.module)
        request.node.user_properties.append(("coverage", (program.target.file.name, dict(coverage))))
        if missed := [name for name, count in coverage.items() if count == 0]:
            raise Unchecked(
                f"no sequence has reached {'; '.join(missed)}\n\n"
                "  check its condition in stateful_tests/situations.py, and the options in model/arguments.py\n"
                "  if the situation lies several calls deep, also name the one before it"
            )

    test_sequences.is_hypothesis_test = True  # as on Machine.TestCase; --hypothesis-show-statistics looks for this
