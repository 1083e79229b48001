"""The two programs under test: how to load them, how to call them, and how to read their tables."""

import sqlite3
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import cache
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import module_from_spec
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, ClassVar, Self

from chaos.callbacks import with_callbacks
from fencepost.sandbox.c_code import listing_c_code
from model import client as client_model
from model import worker as worker_model
from model.calls import Call, RealCall  # kept regression tests import RealCall from here
from model.operations import OPERATIONS, QUEUE, RECEIVER, Operation
from model.tables import State, renumbered, row_types

PROJECT_ROOT = Path(__file__).parents[1]

Fault = Callable[[str], object]
"""The ``fault`` argument of an operation. The code under test calls it with the name of each hook that it reaches."""


@dataclass(frozen=True)
class Target(ABC):
    """A file to test, and its reference model."""

    file: Path
    name: ClassVar[str]
    model: ClassVar[ModuleType]
    operations: ClassVar[Sequence[Operation]]
    opener: ClassVar[str]
    """The name of the function that opens a database."""

    @classmethod
    def shipped(cls) -> Self:
        """The project's own solution."""
        return cls(PROJECT_ROOT / f"{cls.name}.py")

    @classmethod
    def of(cls, module: ModuleType) -> Self:
        """The file from which a module was loaded."""
        assert module.__file__ is not None
        return cls(Path(module.__file__))

    @property
    def is_shipped(self) -> bool:
        return self.file.resolve() == self.shipped().file.resolve()

    def load(self) -> ModuleType:
        """Run the file as a new module. An ordinary import would leave a ``__pycache__`` next to it."""
        if str(self.file.parent) not in sys.path:  # it may import the modules next to it
            sys.path.append(str(self.file.parent))
        name = f"{self.name}_under_test"
        module = module_from_spec(ModuleSpec(name, SourceFileLoader(name, str(self.file))))
        module.__file__ = str(self.file)
        sys.modules[module.__name__] = module  # dataclasses look their module up there
        code = _compiled(self.file, self.file.read_bytes())
        with listing_c_code():
            exec(code, vars(module))  # noqa: S102 - this file is the code under test
        return module

    @classmethod
    def read_committed(cls, database: Path) -> State:
        """Read the rows through a separate connection, which sees only what is committed."""
        with closing(sqlite3.connect(database, timeout=0)) as con:
            return cls.read(con)

    @classmethod
    def open(cls, module: ModuleType, database: Path) -> sqlite3.Connection:
        """Open the database with the module under test, which need not accept a path object."""
        con: sqlite3.Connection = getattr(module, cls.opener)(str(database))
        return con

    @staticmethod
    def perform(module: ModuleType, con: sqlite3.Connection, call: RealCall, fault: Fault | None) -> object:
        """Run the call on the module under test. The required arguments are positional, which checks their order."""
        operation = OPERATIONS[call.function]
        call = with_callbacks(call, module)
        required = [value for name, value in call.keywords.items() if name not in operation.optional]
        named = {name: value for name, value in call.keywords.items() if name in operation.optional}
        if operation.hooks:
            named["fault"] = fault
        return getattr(module, call.function)(con, *call.arguments, *required, **named)

    @staticmethod
    @abstractmethod
    def read(con: sqlite3.Connection) -> State:
        """Read the rows with plain SQL."""

    @abstractmethod
    def next_write(self, state: State) -> Call:
        """Return a call that is certain to change this state."""


class Worker(Target):
    """The lease queue."""

    name = "worker"
    model: ClassVar[ModuleType] = worker_model
    operations: ClassVar[Sequence[Operation]] = QUEUE
    opener = "open_queue"

    @staticmethod
    def read(con: sqlite3.Connection) -> State:
        tables = []
        for table, row_type in row_types(worker_model.State).items():
            rows = select(con, f"SELECT * FROM {table} ORDER BY 1")  # noqa: S608 - the name is the model's
            if rows and len(rows[0]) != len(row_type._fields):
                raise sqlite3.DataError(
                    f"{table} has {len(rows[0])} columns, but the model has {len(row_type._fields)}"
                )
            tables.append(tuple(map(row_type._make, rows)))
        return renumbered(worker_model.State(*tables))

    def next_write(self, state: State) -> Call:
        qty, now_ms, ttl_ms, max_attempts = 1, 0, 1, 1
        return Call("enqueue", f"next{len(state.jobs) + 1}", qty, now_ms, ttl_ms, max_attempts)


class Client(Target):
    """The event receiver."""

    name = "client"
    model: ClassVar[ModuleType] = client_model
    operations: ClassVar[Sequence[Operation]] = RECEIVER
    opener = "open_store"

    @staticmethod
    def read(con: sqlite3.Connection) -> State:
        checkpoint = select(con, "SELECT id, last, total FROM checkpoint")
        ledger = select(con, "SELECT seq, delta FROM ledger ORDER BY seq")
        return client_model.State(
            checkpoint=tuple(client_model.Checkpoint(*row) for row in checkpoint),
            ledger=tuple(client_model.Entry(*row) for row in ledger),
        )

    def next_write(self, state: State) -> Call:
        return Call("apply_event", len(state.ledger), 1)


def selected_targets(worker: Path | str | None, client: Path | str | None) -> list[Target]:
    """Return the files that ``--worker`` and ``--client`` name, or else the project's own."""
    targets: list[Target] = []
    if worker:
        targets.append(Worker(Path(worker)))
    if client:
        targets.append(Client(Path(client)))
    return targets or [Worker.shipped(), Client.shipped()]


@cache
def _compiled(file: Path, source: bytes) -> CodeType:
    """Compile a file once, also for the processes that are forked later."""
    return compile(source, file, "exec", dont_inherit=True)


def select(con: sqlite3.Connection, query: str) -> list[Any]:
    """Return the rows as tuples, whatever row factory the program has given its connection."""
    cursor = con.cursor()
    cursor.row_factory = None
    return cursor.execute(query).fetchall()
