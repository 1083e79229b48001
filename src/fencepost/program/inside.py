"""Runs in each process of a worker. After each statement, it tells the ``Deployment``, and waits until it may go on.

Python imports a module ``sitecustomize`` as it starts, and that calls ``begin``. So a spawned process has places, too.
"""

import contextlib
import functools
import importlib.util
import inspect
import json
import mmap
import os
import re
import select
import signal
import socket
import sqlite3
import sys
import textwrap
import threading
import time
from collections.abc import Callable
from typing import Any

from fencepost.program.effects import stub_effects
from fencepost.program.resp import data_commands
from fencepost.program.socket_patch import discard_result, intercept_packets

# ruff: noqa: PLC0415 - a worker pays only for the imports that it needs

FOLDER = "FENCEPOST_DEPLOYMENT"
JOBS = "abcdefghijklmnopqrst"
"""The names of the jobs that a worker gets, mostly the first two."""
commits: dict[int, str] = {}
"""By connection, the name of its next COMMIT."""
patches = contextlib.ExitStack()
"""Never closed: they last as long as the process."""
limits: set[int] = set()
"""SIGUSR1 is a time limit, as celery has it, only in a process that does jobs; SIGALRM only while its timer runs."""


@functools.cache
def board(folder: str, name: str = "board") -> memoryview:
    """Shared numbers. In "board", [0] is how far the clock is ahead in ns, [1] whether statements are reported."""
    with open(f"{folder}/{name}", "r+b") as file:
        return memoryview(mmap.mmap(file.fileno(), 0)).cast("q")


def begin(file: str, folders: list[str], *drivers: Callable[[], None], package: str = "") -> None:
    """Take the clock of the deployment, watch these drivers, and import this file."""
    import time_machine

    if folder := os.environ.pop(FOLDER, ""):  # a Python that the import starts must not import it again
        clock: Any = time_machine.travel(0).start()
        clock.time_ns = lambda: time_machine.escape_hatch.time.time_ns() + board(folder)[0]
        sys.path += folders
        try:
            for driver in drivers:
                driver()
            spec: Any = importlib.util.spec_from_file_location(os.path.basename(file)[:-3], file)
            module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
            if package:  # for relative imports; its own name must stay the one that jobs are found by
                module.__package__, module.__spec__ = package, None
            spec.loader.exec_module(module)
            stub_effects(getattr(module, "EFFECTS", ()), did)
        except Exception as error:  # noqa: BLE001 - Python would go on, and the effects would be real
            end(f"{type(error).__name__}: {error}")
        os.environ[FOLDER] = folder


def end(reason: str) -> None:
    print(reason, flush=True)
    os._exit(1)


def call(module: str, name: str, *arguments: str) -> None:
    """Call this function or coroutine, if the module has it."""
    if inspect.iscoroutine(made := getattr(sys.modules[module], name, lambda: None)(*arguments)):
        importlib.import_module("asyncio").run(made)


def did(*given: object) -> None:
    """To be called by the job that stands in ``given``: it has done what cannot be taken back, as to send a letter."""
    for job in jobs_in(given):
        limits.add(signal.SIGUSR1)
        come(f"the start of job {job}")
        come(f"did {job}")


def jobs_in(value: object) -> list[str]:
    """The jobs that a value names. A collection may name several; of the fields of a record, only one is the job."""
    if isinstance(value, list | tuple | set | frozenset):
        return sorted({job for item in value for job in jobs_in(item)})
    if not isinstance(value, dict):
        jobs = [job for job in JOBS if repr(job) in repr(value)]
        if len(jobs) <= 1 or not hasattr(value, "__dict__"):
            return jobs
        value = vars(value)
    by_field = {str(name): jobs for name, item in value.items() if (jobs := jobs_in(item))}
    candidates = [jobs for name, jobs in by_field.items() if "job" in name.lower()] or list(by_field.values())
    if any(jobs != candidates[0] for jobs in candidates):
        end(f"cannot tell which job {value!r} names: call did(job) with the job alone")
    return candidates[0] if candidates else [job for job in JOBS if job in value]


def come(place: str, asked: float = 0) -> bool:
    """Report this place, and wait for the deployment. True if the answer of the storage must get lost."""
    alarm = [signal.SIGALRM] * (signal.getitimer(signal.ITIMER_REAL)[0] > 0)
    limit = next((each for each in (*alarm, *limits) if callable(signal.getsignal(each))), 0)
    told = place, asked, os.getpid(), threading.get_native_id(), limit
    if FOLDER in os.environ:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as line:
            line.bind("")
            line.sendto(json.dumps(told).encode(), f"{os.environ[FOLDER]}/places")
            return line.recv(9) == b"lost"
    return False


def named(statement: object, con: object = None) -> str:
    """Its first words, without ids and times. A COMMIT after nothing but SELECTs has a name of its own."""
    words = re.split(r"[\s(),;]+", re.sub(r"--.*|%(\(\w+\))?s|[\"'`]", "", str(statement)))
    plain = [word for word in words if re.fullmatch(r"[A-Za-z_]+([.:][A-Za-z_]+)*(_v\d)?", word)]
    name = textwrap.shorten(" ".join(plain[:4]), 60, placeholder="")
    if name.upper() == "COMMIT":
        return commits.pop(id(con), "COMMIT of nothing")
    if name.upper().startswith(("BEGIN", "ROLLBACK")):
        commits.pop(id(con), None)
    elif name.upper().startswith("SELECT"):
        commits.setdefault(id(con), f"COMMIT of {name}")
    elif name and not name.upper().startswith("PRAGMA"):
        commits[id(con)] = "COMMIT"
    return name


def watch(kind: Any, methods: str, place: Callable[..., str], lose: Any = None, *, waits: bool = False) -> None:
    """After each of these methods there is a place, if ``place(self, first argument)`` has a name for it."""

    def ask(self: Any, really: Any, *arguments: Any, **options: Any) -> Any:
        name, asked = place(self, *arguments[:1]), time.monotonic()
        return answered(self, name, asked, really(self, *arguments, **options))

    async def ask_and_wait(self: Any, really: Any, *arguments: Any, **options: Any) -> Any:
        name, asked = place(self, [*arguments, *options.values()][0]), time.monotonic()
        return answered(self, name, asked, await really(self, *arguments, **options))

    def answered(self: Any, name: str, asked: float, answer: Any) -> Any:
        if name and FOLDER in os.environ and board(os.environ[FOLDER])[1]:  # otherwise it runs at full speed
            if isinstance(self, socket.socket):  # it has only sent; and some commands wait
                select.select([self], [], [], 0.05)
            if come(name, asked):
                lose(self)
        return answer

    for method in methods.split():
        setattr(kind, method, functools.partialmethod(ask_and_wait if waits else ask, getattr(kind, method)))


def in_sqlite() -> None:
    def statement(cursor: Any, text: str) -> str:
        cursor.unread = f"the answer to {named(text)}" * ("RETURNING" in text.upper())  # it commits once it is read
        return named(text, getattr(cursor, "connection", cursor))

    cursor, kind = type("Cursor", (sqlite3.Cursor,), {}), type("Connection", (sqlite3.Connection,), {})
    kind.cursor = lambda con, factory=cursor, really=kind.cursor: really(con, factory)  # type: ignore[attr-defined]
    kind.execute = lambda con, *arguments: con.cursor().execute(*arguments)  # type: ignore[attr-defined]
    watch(cursor, "execute executemany executescript", statement)
    watch(cursor, "fetchone fetchmany fetchall __next__", lambda cursor, *_: vars(cursor).pop("unread", ""))
    watch(kind, "executemany executescript", statement)
    watch(kind, "commit __exit__", lambda con, error=None: named("COMMIT" * (con.in_transaction and not error), con))
    for module in (sqlite3, sqlite3.dbapi2):
        vars(module).update(Cursor=cursor, Connection=kind, connect=functools.partial(module.connect, factory=kind))


def in_psycopg() -> None:
    import psycopg

    def statement(con: Any, work: Any) -> str:
        query = work.gi_frame.f_locals.get("query", "COMMIT" * (work.__name__ in ("_commit_gen", "_exit_gen")))
        return named(query.as_string(con) if hasattr(query, "as_string") else query, con)

    def lose(con: Any) -> None:
        con.pgconn.finish()
        raise psycopg.OperationalError("server closed the connection unexpectedly")

    watch(psycopg.Connection, "wait", statement, lose)
    watch(psycopg.AsyncConnection, "wait", statement, lose, waits=True)


def in_asyncpg() -> None:
    asyncpg = importlib.import_module("asyncpg")

    def lose(protocol: Any) -> None:
        protocol.abort()
        raise asyncpg.ConnectionDoesNotExistError("connection was closed in the middle of operation")

    kind, methods = asyncpg.protocol.Protocol, "query bind_execute bind_execute_many"
    watch(kind, methods, lambda con, what: named(getattr(what, "query", what), con), lose, waits=True)


def in_redis() -> None:
    def statement(_line: socket.socket, data: Any) -> str:
        found = data_commands(bytes(data))
        words = dict.fromkeys(words[0] for words in found) if found[1:] else [word for words in found for word in words]
        return named(b" ".join(words).decode("latin1"))

    watch(socket.socket, "send", statement, discard_result)
    patches.enter_context(intercept_packets(lambda _packet: False))  # it passes whole commands on to ``send``
