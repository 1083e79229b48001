"""The two programs under test: how to load them, how to call them, and how to read their tables."""

import sqlite3
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import cache
from itertools import takewhile
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, ClassVar, Self

from model import client as client_model
from model import worker as worker_model
from model.arguments import History
from model.operations import OPERATIONS, QUEUE, RECEIVER, Choose, Operation

PROJECT_ROOT = Path(__file__).parents[1]

State = Any
"""A ``model.worker.State`` or a ``model.client.State``. It is ``Any``, as each ``Target`` accepts only its own."""

Fault = Callable[[str], object]
"""The ``fault`` argument of an operation. The code under test calls it with the name of each hook that it reaches."""


class RealCall:
    """A call of a function of the program under test, with the arguments that follow the connection."""

    def __init__(self, function: str, *arguments: object, **keywords: object) -> None:
        self.function = function
        self.arguments = arguments
        self.keywords = keywords

    def __str__(self) -> str:
        return f"{self.function}({self._arguments_after('con')})"

    def __repr__(self) -> str:
        return f"RealCall({self._arguments_after(literal(self.function))})"

    def _arguments_after(self, first: str) -> str:
        keywords = [f"{name}={literal(value)}" for name, value in self.keywords.items()]
        return ", ".join([first, *map(literal, self.arguments), *keywords])


class Call:
    """An operation of a model, with its arguments. If ``killed_at`` names a hook, the call gets SIGKILL there."""

    def __init__(self, operation: str, *arguments: Any, killed_at: str | None = None) -> None:
        self.operation = operation
        self.arguments = arguments
        self.killed_at = killed_at

    @classmethod
    def pick(cls, operation: Operation, history: History, choose: Choose) -> Self:
        """Return a call that is worth trying after this history."""
        return cls(operation.name, *operation.pick_arguments(history, choose))

    def __repr__(self) -> str:
        text = self.operation if self is REOPEN else str(self.real())
        return f"{text}, to be killed at {self.killed_at}" if self.killed_at else text

    def with_kill(self, hook: str | None) -> "Call":
        return Call(self.operation, *self.arguments, killed_at=hook)

    def hooks(self, state: State) -> Mapping[str, bool]:
        """Return the hooks that the call reaches in this state, and whether its change is committed by each."""
        return OPERATIONS[self.operation].hooks_reached(state, self.arguments)

    def as_it_happens(self, state: State) -> "Call":
        """Return the call without its kill if it does not reach that hook in this state, as when it is refused."""
        return self.with_kill(None) if self.killed_at and not self.hooks(state) else self

    @property
    def now_ms(self) -> int | None:
        """The time at which the call ends, if it has one."""
        return None if self is REOPEN else OPERATIONS[self.operation].time_in(self.arguments)

    def by_name(self) -> dict[str, Any]:
        """Return the arguments as the program takes them, by the names of its parameters."""
        values: dict[str, Any] = {}
        for argument, value in zip(OPERATIONS[self.operation].arguments, self.arguments, strict=True):
            name, _, key = argument.name.partition(".")
            if key:
                values.setdefault(name, {})[key] = value
            else:
                values[name] = value._asdict() if isinstance(value, worker_model.Lease) else value
        return values

    def real(self) -> RealCall:
        """Return the same call as the program takes it. Numbers get their names, so that a report is easy to read."""
        keywords = self.by_name()
        unnamed = takewhile(lambda name: not isinstance(keywords[name], int), list(keywords))
        arguments = [keywords.pop(name) for name in unnamed]
        return RealCall(self.operation, *arguments, **keywords)


REOPEN = Call("reopen")
"""Closes the connection and opens a new one. In the model, nothing happens."""


def literal(value: object) -> str:
    """Return a value as source code, with double quotes. No string that the harness generates contains a quote."""
    return repr(value).replace("'", '"')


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

    def load(self) -> ModuleType:
        """Run the file as a new module. An ordinary import would leave a ``__pycache__`` next to it."""
        if str(self.file.parent) not in sys.path:  # it may import the modules next to it
            sys.path.append(str(self.file.parent))
        module = ModuleType(f"{self.name}_under_test")
        module.__file__ = str(self.file)
        sys.modules[module.__name__] = module  # dataclasses look their module up there
        code = _compiled(self.file, self.file.read_bytes())
        exec(code, vars(module))  # noqa: S102 - this file is the code under test
        return module

    @classmethod
    def predict(cls, state: State, call: Call) -> tuple[State, object]:
        """Return the state after the call and its result, according to the model. A killed call has no result."""
        if call is REOPEN:
            return state, None
        after, result = OPERATIONS[call.operation].model(state, *call.arguments)
        if hook := call.as_it_happens(state).killed_at:
            return (after if call.hooks(state)[hook] else state), None
        return after, (result._asdict() if isinstance(result, worker_model.Lease) else result)

    @classmethod
    def advance(cls, history: History, call: Call) -> History:
        """Return the history after the call, according to the model."""
        after, _ = cls.predict(history.state, call)
        return history.at(call.now_ms).followed_by(after)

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
        """Run the call on the module under test. The arguments are positional here, which checks their order."""
        hook = {"fault": fault} if OPERATIONS[call.function].hooks else {}
        return getattr(module, call.function)(con, *call.arguments, *call.keywords.values(), **hook)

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
        # An implementation may leave gaps in an AUTOINCREMENT column, so renumber the rows from 1.
        jobs = enumerate(select(con, "SELECT * FROM jobs ORDER BY seq"), start=1)
        audits = enumerate(select(con, "SELECT * FROM redrives ORDER BY seq"), start=1)
        return worker_model.State(
            jobs=tuple(worker_model.Job(seq, *row[1:]) for seq, row in jobs),
            redrives=tuple(worker_model.Audit(seq, *row[1:]) for seq, row in audits),
        )

    def next_write(self, state: State) -> Call:
        qty, now_ms, ttl_ms, max_attempts = 1, 0, 1, 1
        return Call("enqueue", f"job{len(state.jobs) + 1}", qty, now_ms, ttl_ms, max_attempts)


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
