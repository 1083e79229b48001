"""Runs the machine of ``test_worker.py`` or ``test_client.py`` as a test: first each prefix, and then Hypothesis."""

from dataclasses import dataclass
from typing import Any, ClassVar

import pytest
from hypothesis import HealthCheck, event, settings
from hypothesis.stateful import run_state_machine_as_test

from chaos.targets import Target
from model.comparison import Model
from stateful_tests.cases.effort import examples
from stateful_tests.cases.prefixes import prefixes
from stateful_tests.cases.situations import situations_of
from stateful_tests.execution.database import Program
from stateful_tests.execution.sequences import Counterexample, check_calls, shortest_failure
from stateful_tests.execution.watchdog import Hang
from stateful_tests.reports.omissions import check_situations


@dataclass
class Tally:
    """What the sequences of a run have covered."""

    records_situations: bool = False
    """For ``--hypothesis-show-statistics``. Naming the situations of a call takes longer than making it."""
    sequences: int = 0
    calls: int = 0
    latest: Model | None = None

    def add(self, model: Model) -> None:
        self.latest = model
        self.sequences += 1
        self.calls += len(model.steps)
        if self.records_situations:
            for situation in {name for step in model.steps for name in situations_of(step)}:
                event(situation)


class MachineTest:
    """Runs a machine, and checks that it leaves out no situation."""

    machine: ClassVar[Any]
    """A ``RuleBasedStateMachine`` that takes the program, and has a ``model`` and an ``sqlite``."""
    target: ClassVar[type[Target]]
    sequences: ClassVar[int]
    """How many Hypothesis draws at an effort of 1."""
    steps: ClassVar[int]
    """The most rules that it applies in one sequence."""
    checked_elsewhere: ClassVar[tuple[str, ...]]
    """The public functions that are no operations, and have tests of their own."""

    def test_sequences(self, programs: dict[str, Program], request: pytest.FixtureRequest) -> None:
        program = programs[self.target.name]
        self.run_prefixes(program)
        check_situations(self.target)
        tally = Tally(request.config.getoption("hypothesis_show_statistics"))
        self.run_machine(program, tally)
        situations = len(prefixes(self.target))
        counts = f"{situations} situations, and {tally.sequences:,} random sequences of {tally.calls:,} calls"
        request.node.user_properties.append(("summary", f"{program.target.file.name}: {counts}"))

    test_sequences.is_hypothesis_test = True  # as on Machine.TestCase; --hypothesis-show-statistics looks for this

    def run_prefixes(self, program: Program) -> None:
        """Run each prefix once, like an explicit example. The plainest come first, so a failure needs no shrinking."""
        for prefix in dict.fromkeys(prefixes(self.target).values()):
            check_calls(self.target, program.module, prefix)

    def run_machine(self, program: Program, tally: Tally) -> None:
        """Let Hypothesis draw sequences. If one fails, it is shrunk, and is then the latest that has run."""

        class Counted(self.machine):
            def __init__(self) -> None:
                super().__init__(program)

            def teardown(self) -> None:
                super().teardown()
                tally.add(self.model)

        Counted.__name__ = self.machine.__name__  # Hypothesis prints it
        # As by default for a state machine, whose examples are large, there are no health checks.
        chosen = settings(examples(self.sequences), stateful_step_count=self.steps, suppress_health_check=HealthCheck)
        try:
            run_state_machine_as_test(Counted, settings=chosen)
        except Hang as hang:
            raise hang from Counterexample(str(hang), program.target, tally.latest.calls)
        except Exception as error:
            counterexample = shortest_failure(program, tally.latest.calls if tally.latest else [])
            if counterexample is None:  # a rule has failed for a reason of its own
                raise
            counterexample.__notes__ = getattr(error, "__notes__", [])
            raise counterexample from None
