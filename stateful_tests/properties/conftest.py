"""The operations of both programs, for the properties that hold for each, and the journal mode of the queue."""

from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest
from hypothesis import given

from chaos.targets import Client, Worker, select
from model.operations import OPERATIONS, Operation
from stateful_tests.cases.coverage import each_transition
from stateful_tests.cases.effort import examples
from stateful_tests.cases.scenarios import Scenario, scenarios
from stateful_tests.execution.database import Program
from stateful_tests.execution.files import temporary_directory


@dataclass(frozen=True)
class ProgramOperation:
    program: Program
    name: str

    @property
    def declaration(self) -> Operation:
        return OPERATIONS[self.name]

    def covering_scenarios(self) -> list[Scenario]:
        return each_transition(type(self.program.target), self.name)

    def check(self, function: Callable[[Scenario], None], random_scenarios: int) -> None:
        """Call the function with a scenario for each transition and for many rows, and then with random ones."""
        for scenario in self.covering_scenarios():
            function(scenario)
        examples(random_scenarios)(given(scenarios(self.declaration))(function))()


def _names(condition: Callable[[Operation], object]) -> list[str]:
    return [
        f"{target.name}.{each.name}" for target in (Worker, Client) for each in target.operations if condition(each)
    ]


@pytest.fixture(params=_names(lambda operation: operation.is_transaction))
def operation(request: pytest.FixtureRequest, programs: dict[str, Program]) -> ProgramOperation:
    """Each operation that is one transaction."""
    program, name = request.param.split(".")
    return ProgramOperation(programs[program], name)


@pytest.fixture(params=_names(lambda operation: operation.hooks))
def hooked(request: pytest.FixtureRequest, programs: dict[str, Program]) -> ProgramOperation:
    """Each operation that has fault hooks."""
    program, name = request.param.split(".")
    return ProgramOperation(programs[program], name)


@pytest.fixture(scope="session")
def journal_mode() -> str:
    """The journal mode that a queue must have. It is stated only once: in the project's own ``worker.py``."""
    with (
        temporary_directory() as directory,
        closing(Worker.open(Worker.shipped().load(), Path(directory, "queue.db"))) as con,
    ):
        return select(con, "PRAGMA journal_mode")[0][0]
