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
from typing import Any, ClassVar

from model import client as client_model
from model import worker as worker_model

State = Any
"""A ``model.worker.State`` or a ``model.client.State``. It is ``Any``, as each ``Target`` accepts only its own."""

Fault = Callable[[str], object]
"""The ``fault`` argument of an operation. The code under test calls it with the name of each hook that it reaches."""


class Call:
    """An operation of a model, with its arguments."""

    def __init__(self, operation: str, *arguments: Any) -> None:
        self.operation = operation
        self.arguments = arguments

    def __repr__(self) -> str:
        return f"{self.operation}({', '.join(map(repr, self.arguments))})"


@dataclass(frozen=True)
class Target(ABC):
    """A file to test, and its reference model."""

    file: Path
    model: ClassVar[ModuleType]

    def load(self) -> ModuleType:
        """Run the file as a new module. An ordinary import would leave a ``__pycache__`` next to it."""
        module = ModuleType(f"{type(self).__name__.lower()}_under_test")
        module.__file__ = str(self.file)
        sys.modules[module.__name__] = module  # dataclasses look their module up there
        code = compile(self.file.read_bytes(), self.file, "exec", dont_inherit=True)
        exec(code, vars(module))  # noqa: S102 - this file is the code under test
        return module

    def predict(self, state: State, call: Call) -> tuple[State, object]:
        """Return the state after the call and its result, according to the model."""
        after, result = getattr(self.model, call.operation)(state, *call.arguments)
        return after, (result._asdict() if isinstance(result, worker_model.Lease) else result)

    @classmethod
    def read_committed(cls, database: Path) -> State:
        """Read the rows through a separate connection, which sees only what is committed."""
        with closing(sqlite3.connect(database, timeout=0)) as con:
            return cls.read(con)

    @abstractmethod
    def open(self, module: ModuleType, database: Path) -> sqlite3.Connection:
        """Open the database with the module under test."""

    @abstractmethod
    def perform(self, module: ModuleType, con: sqlite3.Connection, call: Call, fault: Fault | None) -> object:
        """Run the call on the module under test."""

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

    model: ClassVar[ModuleType] = worker_model

    def open(self, module: ModuleType, database: Path) -> sqlite3.Connection:
        con: sqlite3.Connection = module.open_queue(database)
        return con

    def perform(self, module: ModuleType, con: sqlite3.Connection, call: Call, fault: Fault | None) -> object:
        match call.operation, call.arguments:
            case "enqueue", (job_id, qty, *rest):
                return module.enqueue(con, {"id": job_id, "qty": qty}, *rest)
            case "finish", (ticket, *rest):
                return module.finish(con, ticket._asdict(), *rest, fault=fault)
            case _:
                return getattr(module, call.operation)(con, *call.arguments, fault=fault)

    @staticmethod
    def read(con: sqlite3.Connection) -> State:
        # An implementation may leave gaps in an AUTOINCREMENT column, so renumber the rows from 1.
        jobs = enumerate(_select(con, "SELECT * FROM jobs ORDER BY seq"), start=1)
        audits = enumerate(_select(con, "SELECT * FROM redrives ORDER BY seq"), start=1)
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

    model: ClassVar[ModuleType] = client_model

    def open(self, module: ModuleType, database: Path) -> sqlite3.Connection:
        con: sqlite3.Connection = module.open_store(database)
        return con

    def perform(self, module: ModuleType, con: sqlite3.Connection, call: Call, fault: Fault | None) -> object:
        return getattr(module, call.operation)(con, *call.arguments, fault=fault)

    @staticmethod
    def read(con: sqlite3.Connection) -> State:
        checkpoint = _select(con, "SELECT id, last, total FROM checkpoint")
        ledger = _select(con, "SELECT seq, delta FROM ledger ORDER BY seq")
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


def _select(con: sqlite3.Connection, query: str) -> list[Any]:
    """Return the rows as tuples, whatever row factory the program has given its connection."""
    cursor = con.cursor()
    cursor.row_factory = None
    return cursor.execute(query).fetchall()
