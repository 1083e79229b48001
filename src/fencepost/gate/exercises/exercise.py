"""Recognizes a solution of one of the two exercises, and builds a ``Target`` from it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

from fencepost.base.errors import ConfigError
from fencepost.base.text import listed
from fencepost.gate.exercises.adapters import load_adapter
from fencepost.gate.exercises.contract import Contract, read_contract
from fencepost.gate.exercises.tables import TableState
from fencepost.gate.target.environment import Environment
from fencepost.gate.target.options import Options, PowerCut
from fencepost.gate.target.source import Source, import_error, module_at
from fencepost.gate.target.target import Target, Traits
from fencepost.gate.violations.violation import Clause

HERE = Path(__file__).parent

REQUIRED_FUNCTIONS = {
    "client": {"open_store", "apply_event", "consume_line", "run_client"},
    "worker": {"open_queue", "enqueue", "claim", "finish"},
}
"""For each exercise, the functions that a file must define to be recognized as a solution."""

OTHER_FUNCTIONS = {
    "client": {"parse_line", "replay"},
    "worker": {"retry_delay", "redrive", "run_once", "run_file"},
}
"""The rest of each contract. A solution that is not finished may have only one of these."""

EXERCISE_TRAITS = Traits(
    has_plain_calls=True,
    has_stateless_handles=True,
    may_wrap_lock_errors=False,  # the contract requires the database's own exception
    may_have_mistakes=False,
    simplifies_findings=False,
)


@dataclass(eq=False, kw_only=True)
class Exercise(Target):
    """A solution of an exercise, as a target.

    ``name`` is "worker" or "client", and ``module`` is the adapter of that name in this package. The adapter calls the
    solution through a global variable, also of that name, which ``import_code`` sets.
    """

    solution: Path
    table_state: TableState
    contract: Contract | None
    """None if the solution keeps its state on a server, because the contract assumes an SQLite file."""

    def import_code(self) -> None:
        """Import the solution. Each check does this itself, so that one runner can check many solutions."""
        if getattr(self.module, self.name) is None:
            setattr(self.module, self.name, self._import_solution())

    def _import_solution(self) -> ModuleType:
        try:
            solution = module_at(self.solution, self.name)
        except Exception as error:
            raise import_error(self.solution.name, error) from error
        functions = sorted(REQUIRED_FUNCTIONS[self.name])
        # Without this, a file with another interface would fail every check, and each failure would be a finding.
        if not any(hasattr(solution, name) for name in (*functions, *OTHER_FUNCTIONS[self.name])):
            raise ConfigError(
                f"--{self.name} is for code with the functions of {self.name}.py, such as {listed(functions)}; "
                "for another interface, start a check file with `fencepost try MODULE:CLASS`"
            )
        return solution

    def clauses_on(self, topic: str) -> Sequence[Clause]:
        return self.contract.clauses_on(topic) if self.contract else ()

    @property
    def observer(self) -> Callable[[str], object]:
        return self.table_state.read


def exercise_solved_by(source: Source) -> str:
    """Return the name of the exercise whose functions a file defines, or an empty string."""
    if "MODEL" not in source.names:
        for name, functions in REQUIRED_FUNCTIONS.items():
            if functions <= source.names:
                return name
    return ""


def load_exercise(name: str, solution: Path, environment: Environment) -> Exercise:
    """Return the target for a solution, without importing it."""
    adapter = load_adapter(name)
    storage = environment.storage
    storage.keep_imported(environment.import_directory)
    table_state = TableState(adapter.TABLES, storage)
    is_on_server = storage.kind is not None
    return Exercise(
        name=name,
        module=adapter,
        model=adapter.MODEL_ON_A_SERVER if is_on_server else adapter.MODEL,
        storage=storage,
        instruments=environment.instruments,
        options=Options(power_cut=PowerCut.DURABLE),
        traits=EXERCISE_TRAITS,
        direct_state=table_state,
        solution=solution,
        table_state=table_state,
        contract=None if is_on_server else read_contract(HERE / "contracts" / f"{name}.md"),
    )
