"""The two programs under test: how to call them, how to read their tables, and which random calls to run."""

import sqlite3
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any, ClassVar, Self

from model import client as client_model
from model import worker as worker_model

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
        keywords = [f"{name}={literal(value)}" for name, value in self.keywords.items()]
        return f"{self.function}({', '.join(['con', *map(literal, self.arguments), *keywords])})"


class Call:
    """An operation of a model, with its arguments."""

    def __init__(self, operation: str, *arguments: Any) -> None:
        self.operation = operation
        self.arguments = arguments

    def __repr__(self) -> str:
        return str(self.real())

    def real(self) -> RealCall:
        """Return the same call as the program takes it. Numbers get their names, so that a report is easy to read."""
        match self.operation, self.arguments:
            case "enqueue", (job_id, qty, now_ms, ttl_ms, max_attempts):
                event = {"id": job_id, "qty": qty}
                return RealCall("enqueue", event, now_ms=now_ms, ttl_ms=ttl_ms, max_attempts=max_attempts)
            case "claim", (owner, now_ms, lease_ms):
                return RealCall("claim", owner, now_ms=now_ms, lease_ms=lease_ms)
            case "finish", (ticket, outcome, now_ms, delay_ms):
                return RealCall("finish", ticket._asdict(), outcome, now_ms=now_ms, delay_ms=delay_ms)
            case "redrive", (job_id, now_ms, ttl_ms, note):
                return RealCall("redrive", job_id, now_ms=now_ms, ttl_ms=ttl_ms, note=note)
            case "apply_event", (seq, delta):
                return RealCall("apply_event", seq=seq, delta=delta)
            case _:
                return RealCall(self.operation, *self.arguments)


def literal(value: object) -> str:
    """Return a value as source code, with double quotes. No string that the harness generates contains a quote."""
    return repr(value).replace("'", '"')


@dataclass(frozen=True)
class Target(ABC):
    """A file to test, and its reference model."""

    file: Path
    name: ClassVar[str]
    model: ClassVar[ModuleType]
    opener: ClassVar[str]
    """The name of the function that opens a database."""

    @classmethod
    def shipped(cls) -> Self:
        """The project's own solution."""
        return cls(PROJECT_ROOT / f"{cls.name}.py")

    def load(self) -> ModuleType:
        """Run the file as a new module. An ordinary import would leave a ``__pycache__`` next to it."""
        if str(self.file.parent) not in sys.path:  # it may import the modules next to it
            sys.path.append(str(self.file.parent))
        module = ModuleType(f"{self.name}_under_test")
        module.__file__ = str(self.file)
        sys.modules[module.__name__] = module  # dataclasses look their module up there
        code = compile(self.file.read_bytes(), self.file, "exec", dont_inherit=True)
        exec(code, vars(module))  # noqa: S102 - this file is the code under test
        return module

    @classmethod
    def predict(cls, state: State, call: Call) -> tuple[State, object]:
        """Return the state after the call and its result, according to the model."""
        after, result = getattr(cls.model, call.operation)(state, *call.arguments)
        return after, (result._asdict() if isinstance(result, worker_model.Lease) else result)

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

    def perform(self, module: ModuleType, con: sqlite3.Connection, call: Call, fault: Fault | None) -> object:
        """Run the call on the module under test. The arguments are positional here, which checks their order."""
        real = call.real()
        hook = {"fault": fault} if call.operation in self.model.HOOKS else {}
        return getattr(module, real.function)(con, *real.arguments, *real.keywords.values(), **hook)

    @staticmethod
    @abstractmethod
    def read(con: sqlite3.Connection) -> State:
        """Read the rows with plain SQL."""

    @abstractmethod
    def random_call(self, state: State, now_ms: int, random: Random) -> Call:
        """Return a call that is likely to change this state."""

    @abstractmethod
    def next_write(self, state: State) -> Call:
        """Return a call that is certain to change this state."""


class Worker(Target):
    """The lease queue."""

    name = "worker"
    model: ClassVar[ModuleType] = worker_model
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

    def random_call(self, state: State, now_ms: int, random: Random) -> Call:
        # Times are short, so that leases and deadlines run out within a few calls.
        ttl_ms = random.randint(1, 30)
        lease_ms = random.randint(1, 10)
        delay_ms = random.randint(0, 5)
        new_id = f"job{len(state.jobs) + 1}"
        calls = [
            Call("enqueue", new_id, random.randint(1, 1000), now_ms, ttl_ms, random.randint(1, 3)),
            Call("claim", random.choice(["alice", "bob"]), now_ms, lease_ms),
        ]
        for job in state.jobs:
            if job.status == "leased":
                ticket = worker_model.Lease(job.id, job.qty, job.owner, job.token, job.attempts, job.lease_until)
                calls.append(Call("finish", ticket, random.choice(["ok", "retry", "permanent"]), now_ms, delay_ms))
            elif job.status == "dead":
                calls.append(Call("redrive", job.id, now_ms, ttl_ms, "chaos"))
        return random.choice(calls)

    def next_write(self, state: State) -> Call:
        qty, now_ms, ttl_ms, max_attempts = 1, 0, 1, 1
        return Call("enqueue", f"job{len(state.jobs) + 1}", qty, now_ms, ttl_ms, max_attempts)


class Client(Target):
    """The event receiver."""

    name = "client"
    model: ClassVar[ModuleType] = client_model
    opener = "open_store"

    @staticmethod
    def read(con: sqlite3.Connection) -> State:
        checkpoint = select(con, "SELECT id, last, total FROM checkpoint")
        ledger = select(con, "SELECT seq, delta FROM ledger ORDER BY seq")
        return client_model.State(
            checkpoint=tuple(client_model.Checkpoint(*row) for row in checkpoint),
            ledger=tuple(client_model.Entry(*row) for row in ledger),
        )

    def random_call(self, state: State, now_ms: int, random: Random) -> Call:  # noqa: ARG002 - events have no time
        seq = len(state.ledger)
        delta = random.randint(-client_model.MAX_DELTA, client_model.MAX_DELTA)
        line = client_model.format_line(seq, delta)
        return random.choice([Call("apply_event", seq, delta), Call("consume_line", line)])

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


def select(con: sqlite3.Connection, query: str) -> list[Any]:
    """Return the rows as tuples, whatever row factory the program has given its connection."""
    cursor = con.cursor()
    cursor.row_factory = None
    return cursor.execute(query).fetchall()
