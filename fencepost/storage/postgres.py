"""Where a system keeps its state if that is a PostgreSQL database: each check has one of its own, on one server.

Import this before the library under test: each of its statements is a place, as those on an SQLite file are.
"""

import contextlib
import json
import os
import re
import select
import socket
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import psutil
import psycopg

from fencepost.errors import NoSystem
from fencepost.places import LOOK_S, reach
from fencepost.program import postgres
from fencepost.program.postgres import lock, relations, shut
from fencepost.program.tools import ANSWER
from fencepost.storage.own_server import Asked, clock
from fencepost.storage.postgres_server import GIVEN, Unwatched, await_server, connected, pair, server
from fencepost.storage.sql_time import Leading
from fencepost.storage.sqlite import Watch
from fencepost.storage.tables import Tables

# ruff: noqa: S608 - the names of tables and columns are the system's own

TOGETHER_S = 0.01
EXPECT_ONE = "UPDATE pg_class SET reltuples = 1, relpages = 1 WHERE reltuples < 0 AND oid >= 16384"
"""What ANALYZE does if there is one row in each table; PostgreSQL's own tables have smaller numbers."""
FORM = Path(__file__).with_name("postgres_form.sql").read_text()
NOW = r"(\b(now|(clock|statement|transaction)_timestamp)\s*\(\s*\)|\b(current_|local)(timestamp|time|date)\b)"
RECKONS = re.compile(rf"[-+<>]\s*=?\s*{NOW}|{NOW}\s*[-+<>]", re.IGNORECASE)
"""What a statement says that compares something with the server's time, or works out another time."""

OTHERS = """FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
    AND backend_type = 'client backend'"""
"""The sessions of everybody but us."""

_really_wait, _really_await = psycopg.Connection.wait, psycopg.AsyncConnection.wait


class Latest:
    """The connection that has asked last, or its socket."""

    con: Any = None
    process = 0  # that of the server which answers


def about_to_ask(con: Any, process: int, query: str) -> None:
    """This connection is about to send this statement."""
    Latest.con, Latest.process = con, process
    reach(Asked(query))
    if not clock.file and Leading.clock and RECKONS.search(query):
        raise NoSystem("its SQL compares something with the server's time, and the clock of this server cannot be set")


def _wait(self: Any, work: Any, interval: float = LOOK_S, **more: Any) -> Any:
    """Takes the place of what psycopg does to send a statement and to wait for the answer."""
    about_to_ask(self, self.info.backend_pid, str(work.gi_frame.f_locals.get("query", "a command")))
    really: Any = _really_await if isinstance(self, psycopg.AsyncConnection) else _really_wait
    return really(self, clock.going_on(work, self, self.info.backend_pid), interval, **more)


psycopg.Connection.wait = psycopg.AsyncConnection.wait = _wait  # type: ignore[method-assign, assignment]


def _end_session() -> None:
    with connected() as con:
        con.execute("SELECT pg_terminate_backend(%s)", [Latest.process])
    select.select([Latest.con], [], [])  # until the client knows


class Image(NamedTuple):
    """All that a database holds: its ``FORM``, the rows of its tables, and where its sequences stand."""

    form: Sequence[str] = ()
    rows: Mapping[str, bytes] = {}
    sequences: Mapping[str, tuple[int, bool]] = {}


class Rows(AbstractContextManager["Rows"]):
    """As ``storage.Rows``; its errors, too, are those of ``sqlite3``."""

    def __init__(self, tables: Tables, path: str) -> None:
        self.tables = tables
        self.con = Unwatched.connect(path, autocommit=True, cursor_factory=psycopg.ClientCursor)
        self.looks = "SELECT " + ", ".join(
            f"(SELECT coalesce(json_agg(json_build_array({', '.join(form._fields)})), '[]') FROM "
            f"(SELECT {', '.join(form._fields)} FROM {table} ORDER BY 1) AS row)"
            for table, form in tables.forms.items()
        )

    def __exit__(self, *_: object) -> None:
        self.con.close()

    def read(self) -> Any:
        """The state that the database is in."""
        ((*found,),) = self._execute(self.looks).fetchall()
        return self.tables.state(*(self.tables.made(*each) for each in zip(self.tables.forms, found, strict=True)))

    def write(self, state: Any) -> None:
        """Put the database into this state, in one message."""
        commands, values = ["BEGIN"], list[object]()
        for (table, form), rows in zip(self.tables.forms.items(), state, strict=True):
            names, key = ", ".join(form._fields), form._fields[0]
            new = f"SELECT {names} FROM json_populate_recordset(NULL::{table}, %s)"
            commands += [f"DELETE FROM {table}", f"INSERT INTO {table} ({names}) {new}"]
            values.append(json.dumps([row._asdict() for row in rows]))
            last = f"(SELECT coalesce(max({key}), 0) FROM {table})"
            commands.append(f"SELECT setval(pg_get_serial_sequence('{table}', '{key}'), {last} + 1, false)")
        self._execute("; ".join([*commands, "COMMIT"]), values)

    def _execute(self, command: str, values: Sequence[object] = ()) -> psycopg.Cursor[Any]:
        try:
            return self.con.execute(command, values)
        except psycopg.Error as error:
            raise sqlite3.OperationalError(str(error)) from error


class Postgres:
    """As ``storage.Files``, which says what each method is for; here, a database holds the state."""

    name, tools = postgres.URL, postgres
    """The address in the programs that are printed, and where they find their tools."""
    is_ours = not GIVEN  # whether the server may be killed
    Rows, pair, shift, drivers = Rows, staticmethod(pair), clock.shift, ("psycopg", "asyncpg")
    closed_errors = (Exception,)  # each driver has its own
    faults: Mapping[str, Callable[[], None]] = {
        "the statement is lost": lambda: shut(Latest.con, socket.SHUT_RDWR),
        "the answer is lost": lambda: shut(Latest.con, socket.SHUT_RD),
        "the server ends the session": _end_session,
    }
    """What can happen to the connection that was used last."""

    def __init__(self) -> None:
        server(with_clock=True)  # one for all processes that are copied from this one
        self.con: psycopg.Connection[Any] | None = None
        os.register_at_fork(after_in_child=lambda: setattr(self, "con", None))  # two cannot use the same one
        self.made: dict[Sequence[str], str] = {}  # by its form: a database that can be copied
        self.expects_one = False  # whether the server expects one row in each table, or many

    def answers(self, function: object) -> bool:
        return function is ANSWER

    def vary(self, chance: Random) -> None:
        """Choose how many rows the server expects: where that is one, it may run the same statement in another way."""
        self.expects_one = chance.random() < 0.5

    @property
    def prepared(self) -> list[str]:
        """The lines that a printed program needs behind its CREATE TABLE, so that its server expects the same."""
        return [f"psycopg.connect({self.name!r}, autocommit=True).execute({EXPECT_ONE!r})"] if self.expects_one else []

    def path(self, folder: Path) -> str:
        """The URL that the system opens. While a call is watched, to wait for a lock ends in an error."""
        waits = "" if Watch.patience_ms is None else f"?options=-clock_timeout%3D{max(Watch.patience_ms, 5)}"
        return f"{server()}/{self._name(folder)}{waits}"

    def environment(self, folder: Path) -> Mapping[str, str]:
        url = self.path(folder)
        parts = psycopg.conninfo.conninfo_to_dict(url)
        parts["database"] = parts.pop("dbname")
        return {"DATABASE_URL": url} | {f"PG{name.upper()}": str(part) for name, part in parts.items()}

    def _name(self, folder: Path) -> str:
        return folder.parent.name.replace("-", "_")

    def save(self, folder: Path) -> Image:
        self.settle(folder)
        form = _form(self._connected(folder))
        if form not in self.made:
            self.disconnect()
            self.made[form] = f"{self._name(folder)}_{len(self.made)}"
            _copy(self._name(folder), self.made[form])
        con, rows = self._connected(folder), {}
        for table in relations(con, "r"):
            with con.cursor().copy(f"COPY {table} TO STDOUT") as copy:
                rows[table] = b"".join(map(bytes, copy))
        stands = "SELECT last_value, is_called FROM "
        return Image(form, rows, {name: con.execute(stands + name).fetchall()[0] for name in relations(con, "S")})

    def rows(self, folder: Path) -> set[tuple[str, str]]:
        with contextlib.suppress(psycopg.DatabaseError), (con := self._connected(folder)).transaction():
            lock(con, "ACCESS SHARE MODE NOWAIT")  # a worker may be changing a table, and wait for us
            return {(it, row) for it in relations(con, "r") for (row,) in con.execute(f"SELECT _::text FROM {it} _")}
        return set()

    def content(self, image: Image) -> object:
        return image

    def load(self, folder: Path, image: Image | None, *, in_use: bool = False) -> None:
        form, tables, sequences = image or Image()
        if not self.con or _form(self.con) != form:
            self.disconnect()
            _copy(self.made.get(form, "template0"), self._name(folder))
        lost = OTHERS + " AND state <> 'idle'" * in_use  # as by a cancelled task
        self._connected(folder).execute(f"SELECT pg_terminate_backend(pid) {lost}")
        self.settle(folder)
        with (con := self._connected(folder)).transaction():
            con.execute("SET LOCAL session_replication_role = replica")  # no trigger is called, and no key looked up
            for table, rows in tables.items():
                con.execute(f"DELETE FROM ONLY {table}")
                if rows:
                    with con.cursor().copy(f"COPY {table} FROM STDIN") as copy:
                        copy.write(rows)
            if self.expects_one:
                con.execute(EXPECT_ONE)
            for name, stands in sequences.items():
                con.execute("SELECT setval(%s::regclass, %s, %s)", (name, *stands))

    @contextlib.contextmanager
    def locked(self, folder: Path, *, writes: bool) -> Iterator[None]:
        with Unwatched.connect(f"{server()}/{self._name(folder)}") as con:
            try:
                lock(con, "EXCLUSIVE MODE NOWAIT" if writes else "ACCESS SHARE MODE NOWAIT")
            except psycopg.Error as error:
                raise sqlite3.OperationalError(str(error)) from error
            yield

    @contextlib.contextmanager
    def together(self, folder: Path, count: int) -> Iterator[None]:
        """Begin so many calls within the context: they wait for its end, and then go on at the same moment."""
        con = self._connected(folder)
        if not relations(con, "r"):  # the calls are about to make the tables
            yield
            return
        with con.transaction():
            lock(con, "EXCLUSIVE MODE")
            yield
            waiting, until = "SELECT count(*) FROM pg_locks WHERE NOT granted", time.monotonic() + TOGETHER_S
            while time.monotonic() < until and con.execute(waiting).fetchone() != (count,):
                pass  # some do not come: they pause, or are killed before

    def remove(self, folder: Path) -> None:
        """Leave none of the databases that a check has made."""
        await_server()  # the check may have ended while it was recovering
        with connected() as con:
            mine = "SELECT datname FROM pg_database WHERE starts_with(datname, %s)"
            for (name,) in con.execute(mine, [self._name(folder)]).fetchall():
                con.execute(f'DROP DATABASE IF EXISTS "{name}" WITH (FORCE)')

    def settle(self, folder: Path) -> None:
        """Wait until nobody is at work: the server goes on for a moment for a process that was killed."""
        while self._connected(folder).execute(f"SELECT 1 {OTHERS} AND state <> 'idle'").fetchone():
            time.sleep(0.001)
        clock.settle()

    def is_used(self, folder: Path) -> bool:
        """Whether somebody else has a session."""
        return self._connected(folder).execute(f"SELECT 1 {OTHERS}").fetchone() is not None

    def _connected(self, folder: Path) -> psycopg.Connection[Any]:
        """A connection that stays open."""
        self.con = self.con or Unwatched.connect(f"{server()}/{self._name(folder)}", autocommit=True)
        return self.con

    def disconnect(self) -> None:
        if self.con:
            self.con.close()
            self.con = None

    def die(self) -> None:
        """If one of its processes is killed, PostgreSQL ends them all, and begins anew from its log."""
        with connected() as one, connected() as other:
            psutil.Process(one.info.backend_pid).kill()
            select.select([other], [], [])  # until this one is ended, too

    def recover(self) -> None:
        self.disconnect()
        await_server()


def _copy(old: str, new: str) -> None:
    """Make a new database of an old one, in the place of one that has its name."""
    with connected() as con:
        con.execute(f'DROP DATABASE IF EXISTS "{new}" WITH (FORCE)')
        strategy = "STRATEGY FILE_COPY" if con.info.server_version >= 150_000 else ""
        con.execute(f'CREATE DATABASE "{new}" TEMPLATE "{old}" {strategy}')


def _form(con: psycopg.Connection[Any]) -> Sequence[str]:
    """All that there is but the rows of tables and where sequences stand: those can be brought back alone."""
    ((lines,),) = con.execute(FORM).fetchall()
    if any(line.startswith("m ") for line in lines):
        lines += [str(con.execute(f"TABLE {view}").fetchall()) for view in relations(con, "m")]
    return tuple(lines)
