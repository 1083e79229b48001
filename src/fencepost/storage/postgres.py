"""Where a system keeps its state if that is a PostgreSQL database: each check has one of its own, on one server.

Import this before the library under test: each of its statements is a place, as those on an SQLite file are.
"""

import contextlib
import json
import os
import re
import select
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import psycopg
from psycopg import sql

from fencepost.drivers.sql_time import Leading
from fencepost.drivers.sqlite import Watch
from fencepost.errors import ConfigError
from fencepost.exercises.tables import Tables
from fencepost.failpoints import LOOK_S, reach
from fencepost.guard.addresses import SCRATCH_PREFIX, ServerKind, ServerURL
from fencepost.guard.rules import guard
from fencepost.program import postgres
from fencepost.program.postgres import deafen, lock, relations, shut
from fencepost.program.tools import ANSWER
from fencepost.storage import postgres_server
from fencepost.storage.files import require_small, until_the_end
from fencepost.storage.own_server import Asked, clock
from fencepost.storage.postgres_server import APPLICATION_NAME, Unwatched, address, await_server, connected

# ruff: noqa: S608 - the names of tables and columns are the system's own

TOGETHER_S = 0.01
SHORTEST_LOCK_TIMEOUT_MS = 5  # to PostgreSQL, 0 means no timeout
SESSION_END_S = 2  # a backend ends a moment after its client has closed the connection
EXPECT_ONE = "UPDATE pg_class SET reltuples = 1, relpages = 1 WHERE reltuples < 0 AND oid >= 16384"
"""What ANALYZE does if there is one row in each table; PostgreSQL's own tables have smaller numbers."""
FORM = Path(__file__).with_name("postgres_form.sql").read_text(encoding="utf-8")
NOW = r"(\b(now|(clock|statement|transaction)_timestamp)\s*\(\s*\)|\b(current_|local)(timestamp|time|date)\b)"
RECKONS = re.compile(rf"[-+<>]\s*=?\s*{NOW}|{NOW}\s*[-+<>]", re.IGNORECASE)
"""What a statement says that compares something with the server's time, or works out another time."""

OTHERS = "FROM pg_stat_activity WHERE datname = %s AND pid <> pg_backend_pid() AND backend_type = 'client backend'"
"""The sessions of everybody but us in a database."""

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
        raise ConfigError(
            "its SQL compares something with the server's time, and the clock of this server cannot be set"
        )


def _wait(self: Any, work: Any, interval: float = LOOK_S, **more: Any) -> Any:
    """Takes the place of what psycopg does to send a statement and to wait for the answer."""
    about_to_ask(self, self.info.backend_pid, str(work.gi_frame.f_locals.get("query", "a command")))
    really: Any = _really_await if isinstance(self, psycopg.AsyncConnection) else _really_wait
    return really(self, clock.going_on(work, self, self.info.backend_pid), interval, **more)


psycopg.Connection.wait = psycopg.AsyncConnection.wait = _wait  # type: ignore[method-assign, assignment]


def _end_session() -> None:
    """The connection may lead to an allowed server, where the same process number means another session."""
    with connected() as con:
        ours = "FROM pg_stat_activity WHERE pid = %s AND starts_with(datname, %s)"
        if not con.execute(f"SELECT pg_terminate_backend(pid) {ours}", [Latest.process, APPLICATION_NAME]).fetchone():
            raise ConnectionError("the session has ended already")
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
        _require_ours(self.con, self.con.info.dbname)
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
    kind = ServerKind.POSTGRES
    Rows, shift, drivers = Rows, clock.shift, ("psycopg", "asyncpg")
    closed_errors = (Exception,)  # each driver has its own
    faults: Mapping[str, Callable[[], None]] = {
        "the statement is lost": lambda: shut(Latest.con),
        "the answer is lost": lambda: deafen(Latest.con),
        "the server ends the session": _end_session,
    }
    """What can happen to the connection that was used last."""

    def __init__(self) -> None:
        address(with_clock=True)  # one for all processes that are copied from this one
        self.is_ours = postgres_server.is_ours()  # whether the server may be killed
        if not self.is_ours:
            until_the_end.callback(_remove_all)
        self.imported = Image()  # what the import of the file has stored
        self.lock_timeout_ms = 0  # the setting of the database of ``con``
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

    @property
    def pair(self) -> Callable[[], AbstractContextManager[Callable[[], None]]] | None:
        """Starts a server with a standby. None if that server would lack what the import of the file has stored."""
        return None if self.imported.form else postgres_server.pair

    def path(self, folder: Path) -> str:
        """The URL that the system opens."""
        return self._url(folder).text

    def _url(self, folder: Path) -> ServerURL:
        return replace(address(), database=self._name(folder))

    def _name(self, folder: Path) -> str:
        return f"{APPLICATION_NAME}_{folder.parent.name.removeprefix(SCRATCH_PREFIX)}"

    def keep_imported(self, folder: Path) -> None:
        deadline = time.monotonic() + SESSION_END_S
        while self.is_used(folder):
            if time.monotonic() > deadline:
                raise ConfigError(
                    "its import leaves a connection to PostgreSQL open, which the forks of Fencepost cannot share:"
                    " close it at the end of the file, as with engine.dispose() or connection.close()"
                )
            time.sleep(0.01)
        if _form(self._connected(folder)):
            self.imported = self.save(folder)
        self.disconnect()

    def wait_for_locks(self, folder: Path, timeout_ms: int) -> None:
        """A setting of the database reaches every driver, and keeps the URL plain."""
        if timeout_ms != self.lock_timeout_ms:
            alter = sql.SQL("ALTER DATABASE {} SET lock_timeout = {}")
            self._connected(folder).execute(alter.format(sql.Identifier(self._name(folder)), timeout_ms))
            self.lock_timeout_ms = timeout_ms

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
        require_small(sum(map(len, rows.values())))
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
        form, tables, sequences = image or self.imported
        name = self._name(folder)
        if not self.con or self.con.info.dbname != name or _form(self.con) != form:
            self.disconnect()
            _copy(self.made.get(form, "template0"), name)
            self.lock_timeout_ms = 0
        con = self._connected(folder)
        _require_ours(con, name)
        # While a call is watched, to wait for a lock ends in an error.
        watched = Watch.patience_ms is not None
        self.wait_for_locks(folder, max(Watch.patience_ms or 0, SHORTEST_LOCK_TIMEOUT_MS) if watched else 0)
        lost = f"{OTHERS} AND state <> 'idle'" if in_use else OTHERS  # as by a cancelled task
        con.execute(f"SELECT pg_terminate_backend(pid) {lost}", [name])
        self.settle(folder)
        with con.transaction():
            con.execute("SET LOCAL session_replication_role = replica")  # no trigger is called, and no key looked up
            for table, rows in tables.items():
                con.execute(f"DELETE FROM ONLY {table}")
                if rows:
                    with con.cursor().copy(f"COPY {table} FROM STDIN") as copy:
                        copy.write(rows)
            if self.expects_one:
                con.execute(EXPECT_ONE)
            for sequence, stands in sequences.items():
                con.execute("SELECT setval(%s::regclass, %s, %s)", (sequence, *stands))

    @contextlib.contextmanager
    def locked(self, folder: Path, *, writes: bool) -> Iterator[None]:
        with connected(self._name(folder)) as con, con.transaction():
            _require_ours(con, self._name(folder))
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
        _drop_all(self._name(folder))

    def settle(self, folder: Path) -> None:
        """Wait until nobody is at work: the server goes on for a moment for a process that was killed."""
        guard.use(self._url(folder), owns_server=self.is_ours)  # it is new after a load, and after a failover
        busy = f"SELECT 1 {OTHERS} AND state <> 'idle'"
        while self._connected(folder).execute(busy, [self._name(folder)]).fetchone():
            time.sleep(0.001)
        clock.settle()

    def is_used(self, folder: Path) -> bool:
        """Whether somebody else has a session."""
        return self._connected(folder).execute(f"SELECT 1 {OTHERS}", [self._name(folder)]).fetchone() is not None

    def _connected(self, folder: Path) -> psycopg.Connection[Any]:
        """A connection that stays open."""
        if not self.con:
            self.con = connected(self._name(folder))
            self.con.execute("SET lock_timeout = 0")  # that of the database is for the system
        return self.con

    def disconnect(self) -> None:
        if self.con:
            self.con.close()
            self.con = None

    def die(self) -> None:
        postgres_server.crash()

    def recover(self) -> None:
        self.disconnect()
        await_server()


def _require_ours(con: psycopg.Connection[Any], name: str) -> None:
    """Ask the server where this connection leads before anything is destroyed there: a pooler may lead anywhere."""
    ((actual,),) = con.execute("SELECT current_database()").fetchall()
    if actual != name or not name.startswith(APPLICATION_NAME):
        raise ConfigError(f"refusing to change database {actual}: Fencepost has not created it")


def _drop(con: psycopg.Connection[Any], name: str) -> None:
    if not name.startswith(APPLICATION_NAME):
        raise ConfigError(f"refusing to drop database {name}: Fencepost has not created it")
    con.execute(sql.SQL("DROP DATABASE IF EXISTS {} WITH (FORCE)").format(sql.Identifier(name)))


def _drop_all(prefix: str) -> None:
    with connected() as con:
        found = con.execute("SELECT datname FROM pg_database WHERE starts_with(datname, %s)", [prefix])
        for (name,) in found.fetchall():
            _drop(con, name)


def _remove_all() -> None:
    """Leave nothing of this run on the user's server. A killed check may still be creating a database there."""
    with connected() as con:
        others = "FROM pg_stat_activity WHERE application_name = %s AND pid <> pg_backend_pid()"
        con.execute(f"SELECT pg_terminate_backend(pid, %s) {others}", [SESSION_END_S * 1000, APPLICATION_NAME])
    _drop_all(APPLICATION_NAME)


def _copy(old: str, new: str) -> None:
    """Make a new database of an old one, in the place of one that has its name."""
    with connected() as con:
        _drop(con, new)
        strategy = sql.SQL("STRATEGY FILE_COPY" if con.info.server_version >= 150_000 else "")
        create = sql.SQL("CREATE DATABASE {} TEMPLATE {} {}")
        try:
            con.execute(create.format(sql.Identifier(new), sql.Identifier(old), strategy))
        except psycopg.errors.InsufficientPrivilege as error:
            raise ConfigError(f"--database needs a superuser: {error}") from None


def _form(con: psycopg.Connection[Any]) -> Sequence[str]:
    """All that there is but the rows of tables and where sequences stand: those can be brought back alone."""
    ((lines,),) = con.execute(FORM).fetchall()
    if any(line.startswith("m ") for line in lines):
        lines += [str(con.execute(f"TABLE {view}").fetchall()) for view in relations(con, "m")]
    return tuple(lines)
