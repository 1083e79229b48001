"""An error that means "busy" is recognized by its code, whatever the driver and the language of the server are."""

import asyncio
import contextlib
import sqlite3
from dataclasses import replace

import asyncpg
import pg8000.dbapi
import psycopg
import psycopg2
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import create_async_engine

from fencepost.base.errors import ConfigError
from fencepost.storage.busy import is_busy, is_busy_message
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.postgres import external_server

GERMAN_DEADLOCK = "DO $$ BEGIN RAISE 'Verklemmung entdeckt' USING ERRCODE = '40P01'; END $$"
QUOTES_A_LOCK_ERROR = "SELECT 'database is locked'::int"
TIMES_OUT = "DO $$ BEGIN SET lock_timeout = 1; LOCK held; END $$"
DOES_NOT_WAIT = "DO $$ BEGIN LOCK held NOWAIT; END $$"


def with_psycopg(url, statement):
    with psycopg.connect(url) as connection:
        connection.execute(statement)


def with_psycopg2(url, statement):
    with contextlib.closing(psycopg2.connect(url)) as connection:
        connection.cursor().execute(statement)


def with_pg8000(url, statement):
    parts = ServerURL.parse(url)
    connection = pg8000.dbapi.connect(parts.user, parts.host, parts.database, parts.port, parts.password)
    with contextlib.closing(connection):
        connection.cursor().execute(statement)


def with_asyncpg(url, statement):
    async def run():
        connection = await asyncpg.connect(url)
        try:
            await connection.execute(statement)
        finally:
            await connection.close()

    asyncio.run(run())


def with_sqlalchemy(url, statement):
    async def run():
        engine = create_async_engine(url.replace("://", "+asyncpg://"), poolclass=sqlalchemy.NullPool)
        async with engine.connect() as connection:
            await connection.exec_driver_sql(statement)

    asyncio.run(run())


def error_of(function, *arguments):
    with pytest.raises(Exception) as raised:  # noqa: PT011 - each driver has its own classes
        function(*arguments)
    return raised.value


@pytest.mark.parametrize("execute", [with_psycopg, with_psycopg2, with_pg8000, with_asyncpg, with_sqlalchemy])
def test_the_sqlstate_decides(execute, url):
    with psycopg.connect(url) as holder:
        holder.execute("CREATE TABLE held (); COMMIT; BEGIN; LOCK held")
        assert is_busy(error_of(execute, url, GERMAN_DEADLOCK))
        assert is_busy(error_of(execute, url, TIMES_OUT))
        assert not is_busy(error_of(execute, url, DOES_NOT_WAIT))
        assert not is_busy(error_of(execute, url, QUOTES_A_LOCK_ERROR))


@pytest.mark.parametrize("execute", [with_psycopg, with_pg8000, with_asyncpg])
def test_a_log_reveals_the_sqlstate(execute, url):
    error = error_of(execute, url, GERMAN_DEADLOCK)
    assert is_busy_message(f"{type(error).__name__}: {error}")


def test_sqlites_code_decides():
    with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        connection.execute("CREATE TABLE t (n CONSTRAINT 'database is locked' CHECK (n > 0))")
        assert not is_busy(error_of(connection.execute, "INSERT INTO t VALUES (0)"))
        connection.execute("BEGIN")
        unfinished = connection.execute("INSERT INTO t VALUES (1), (2) RETURNING n")
        assert not is_busy(error_of(connection.execute, "COMMIT"))
        assert is_busy(error_of(connection.execute, "DROP TABLE t"))
        unfinished.close()


def test_the_text_decides_if_there_is_no_code():
    assert is_busy(RuntimeError("cannot save: database is locked"))
    assert not is_busy(RuntimeError("cannot save"))


def test_a_server_that_refuses_the_login_is_not_waited_for_whatever_it_says(server, monkeypatch):
    def refuse(_url):
        raise psycopg.OperationalError("FATAL:  Rolle »niemand« existiert nicht")

    monkeypatch.setattr(psycopg, "connect", refuse)
    with pytest.raises(ConfigError, match=r"cannot connect to PostgreSQL at .*niemand"):
        external_server.external_server(replace(server.url, user="niemand"))


def test_a_server_that_is_still_starting_is_waited_for_whatever_it_says(server, monkeypatch):
    failures = [psycopg.OperationalError("invalid state, authentication is not possible yet")] * 3
    connect = psycopg.connect

    def connect_when_started(url):
        if failures:
            raise failures.pop()
        return connect(url)

    monkeypatch.setattr(psycopg, "connect", connect_when_started)
    monkeypatch.setattr(external_server, "_is_ready", lambda _url: not failures)
    assert external_server.external_server(server.url).url.port == server.url.port
