"""Small systems that keep their state in PostgreSQL: the right ones are called right, and the wrong ones wrong."""

from __future__ import annotations

from importlib.util import find_spec
from pathlib import Path

import pytest

from fencepost.runner import Check, Result, Runner

QUEUE = """
from datetime import UTC, datetime, timedelta

import psycopg

from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=60, jobs=1, claims=2)
MINUTE = timedelta(minutes=1)


def open(url):
    con = psycopg.connect(url, autocommit=True)
    columns = "id serial PRIMARY KEY, text text, token int DEFAULT 0, free_at timestamptz DEFAULT now()"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns})")
    return con


def put(q, job):
    q.execute("INSERT INTO jobs (text) VALUES (%s)", [job])


def claim(q):
    first = "SELECT id FROM jobs WHERE free_at <= now()"
    take = f"UPDATE jobs SET token = token + 1, free_at = now() + %s WHERE id = ({first}) RETURNING text, id, token"
    row = q.execute(take, [MINUTE]).fetchone()
    return row and (row[0], row[1:])


def ack(q, ticket):
    return q.execute("DELETE FROM jobs WHERE id = %s AND token = %s", ticket).rowcount == 1


def nack(q, ticket):
    free = "UPDATE jobs SET free_at = now(), token = token + 1 WHERE id = %s AND token = %s"
    return q.execute(free, ticket).rowcount == 1
"""
WAIT = """
def wait(url, seconds):
    with psycopg.connect(url) as con:
        con.execute("UPDATE jobs SET free_at = free_at - %s", [timedelta(seconds=seconds)])

"""
COUNTER = """
import psycopg

from fencepost import Call, Model


class Counter(Model):
    empty = 0

    def actions(self, state):
        if state < 3:
            yield Call("add")

    def add(self, state):
        return state + 1, state + 1


MODEL = Counter()
OPTIONS = ""


def open(url):
    with psycopg.connect(url) as con:
        con.execute('CREATE SCHEMA IF NOT EXISTS "my own"')
        con.execute('CREATE TABLE IF NOT EXISTS "my own".adds (id int GENERATED ALWAYS AS IDENTITY)')
    return url


def close(url):
    pass


def observe(url):
    with psycopg.connect(url) as con:
        return con.execute('SELECT count(*) FROM "my own".adds').fetchone()[0]


def add(url):
    with psycopg.connect(url, options=OPTIONS) as con:
        con.execute('LOCK "my own".adds')
        con.execute('INSERT INTO "my own".adds DEFAULT VALUES')
        return con.execute('SELECT count(*) FROM "my own".adds').fetchone()[0]
"""
"""It opens a connection for each call."""
LISTENS = """

_add = add

def add(url):
    with psycopg.connect(url, autocommit=True) as con:
        assert not [*con.notifies(timeout=0.01)]
    return _add(url)
"""
SHARED = """

_open = open

def open(url):
    return psycopg.connect(_open(url), autocommit=True)


def close(con):
    con.close()


def add(con):
    return con.execute('INSERT INTO "my own".adds DEFAULT VALUES RETURNING id').fetchone()[0]
"""
"""It keeps its connection."""
MAKER = """

def add(url):
    with psycopg.connect(url) as con:
        (number,) = con.execute('INSERT INTO "my own".adds DEFAULT VALUES RETURNING id').fetchone()
        con.execute(f"CREATE TYPE kind{number} AS ENUM ('a')")
        con.execute(f"CREATE SCHEMA s{number} CREATE TABLE made (id serial, kind kind{number} DEFAULT 'a')")
        con.execute(f"INSERT INTO s{number}.made SELECT FROM generate_series(1, {number})")
        con.execute(f"CREATE OR REPLACE VIEW shown AS SELECT count(*) FROM s{number}.made")
        con.execute(f"CREATE OR REPLACE FUNCTION latest() RETURNS bigint LANGUAGE sql AS 'SELECT {number}::bigint'")
        con.execute("CREATE MATERIALIZED VIEW IF NOT EXISTS kept AS TABLE shown")
        con.execute("REFRESH MATERIALIZED VIEW kept")
        return number


def observe(url):
    with psycopg.connect(url) as con:
        if con.execute("SELECT to_regclass('shown')").fetchone() == (None,):
            return 0
        (found,) = con.execute("SELECT latest(), (TABLE shown), (TABLE kept)").fetchall()
        return found[0] if len({*found}) == 1 else found
"""
"""It makes schemas, types, tables, functions and views with each call."""

WORKER = """
import os
import psycopg
from fencepost import did

con = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
con.execute("CREATE TABLE jobs (id serial PRIMARY KEY, name text)")
con.close()

def put(job):
    with psycopg.connect(os.environ["DATABASE_URL"]) as con:
        con.execute("INSERT INTO jobs (name) VALUES (%s)", [job])

def worker():
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as con:
        con.execute("CREATE TABLE IF NOT EXISTS log (name text)")
        for number, name in con.execute("SELECT id, name FROM jobs ORDER BY id").fetchall():
            did(name)
            con.execute("DELETE FROM jobs WHERE id = %s", [number])
"""


def judged(text: str, folder: Path, technique: str, part: str) -> Result:
    """The result of this check of the system."""
    (folder / "system.py").write_text(text)
    with Runner(folder / "system.py") as runner:
        return runner.run(Check(technique, part, seed=1))


@pytest.mark.skipif(not find_spec("libfaketime"), reason="libfaketime is for x86-64 and Linux")
@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [
        ("now()", "now()", "right"),
        ("now()", "CURRENT_TIMESTAMP", "right"),
        ('(text) VALUES (%s)", [', '(free_at, text) VALUES (%s, %s)", [datetime.now(UTC), ', "right"),
        ("    row = ", "    q.execute('SELECT pg_sleep(0.01)')\n    row = ", "right"),  # it must end
        ("MINUTE =", WAIT + "MINUTE =", "right"),  # it makes its rows older, and the server's clock goes on as it likes
        ("minutes=1", "seconds=58", "wrong"),
        ("minutes=1", "seconds=62", "wrong"),
    ],
)
def test_the_time_of_the_server_goes_with_pythons(old: str, new: str, verdict: str, tmp_path: Path) -> None:
    assert old in QUEUE
    assert judged(QUEUE.replace(old, new), tmp_path, "replay", "1-of-1").verdict == verdict


def test_all_that_a_system_makes_is_brought_back(tmp_path: Path) -> None:
    result = judged(COUNTER + MAKER, tmp_path, "replay", "1-of-1")
    assert (result.verdict, result.headline) == ("right", "")
    assert result.did["steps"] == result.did["of"] == 3


@pytest.mark.parametrize(("options", "verdict"), [("", "right"), ("-csynchronous_commit=off", "wrong")])
def test_each_call_may_open_a_connection(options: str, verdict: str, tmp_path: Path) -> None:
    text = COUNTER.replace('OPTIONS = ""', f"OPTIONS = {options!r}")
    assert judged(text, tmp_path, "server", "add").verdict == verdict


def test_a_worker_may_make_tables_before_and_after_it_is_started(tmp_path: Path) -> None:
    """So the tables are not the same when the next check begins, which must not use the connection of the last one."""
    (tmp_path / "system.py").write_text(WORKER)
    with Runner(tmp_path / "system.py") as runner:
        checks = [check for check in runner.checks if check.technique == "killed"][:2]
        assert [runner.run(check).verdict for check in checks] == ["right", "right"]


def test_a_call_may_listen_for_some_time(tmp_path: Path) -> None:
    result = judged(COUNTER + LISTENS, tmp_path, "replay", "1-of-1")
    assert (result.verdict, result.headline) == ("right", "")


def test_a_copy_that_takes_the_answers_of_the_other_is_found(tmp_path: Path) -> None:
    """Both ask on one connection at the same time; one of them may wait for ever."""
    (tmp_path / "system.py").write_text(COUNTER.replace("OPTIONS", "FORKS = True\nOPTIONS", 1) + SHARED)
    with Runner(tmp_path / "system.py") as runner:
        found = (runner.run(Check("forks", "at the same time", seed, patience_s=2)) for seed in range(5))
        assert any(result.verdict == "wrong" for result in found)


SLOW_CLOCK = """
import psycopg, time
from fencepost import Call, Model

class Hours(Model):
    empty, probes = 0, [Call("wait", (3600,)), Call("hour")]
    def actions(self, state): return [Call("hour")]
    def hour(self, state): return state, state
    def wait(self, state, seconds): return state + 1, None

MODEL = Hours()
def open(url): return psycopg.connect(url, autocommit=True)
def hour(q): return q.execute("SELECT pg_sleep(0.01)") and time.gmtime().tm_hour
"""


def test_the_clock_goes_back_also_if_the_last_statement_had_to_wait(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(SLOW_CLOCK)
    with Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("replay", "1-of-1"))
    assert (result.verdict, result.headline, result.did.get("steps")) == ("right", "", 1)
