"""Small targets on PostgreSQL: the correct ones pass, and the faulty ones fail."""

from importlib.util import find_spec

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status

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
AGES_ITS_ROWS = """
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
"""Opens a connection for each call. The next four are appended to it."""

LISTENS = """

_add = add

def add(url):
    with psycopg.connect(url, autocommit=True) as con:
        assert not [*con.notifies(timeout=0.01)]
    return _add(url)
"""
KEEPS_CONNECTION = """

_open = open

def open(url):
    return psycopg.connect(_open(url), autocommit=True)


def close(con):
    con.close()


def add(con):
    return con.execute('INSERT INTO "my own".adds DEFAULT VALUES RETURNING id').fetchone()[0]
"""
RECONNECTS_IN_FORK = """
FORKS = True
_open = open

def open(url):
    return [psycopg.connect(_open(url), autocommit=True), url]

def forked(handle):
    handle.insert(0, psycopg.connect(handle[-1], autocommit=True))

def close(handle):
    handle[0].close()

def add(handle):
    return handle[0].execute('INSERT INTO "my own".adds DEFAULT VALUES RETURNING id').fetchone()[0]
"""

CREATES_OBJECTS = """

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

SLEEPS_IN_SQL = """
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

READS_TWO_TABLES = """
import psycopg
from fencepost import Call, Model

class Flags(Model):
    empty, probes = (False, False), [Call("read")]
    def actions(self, state): return [Call("read"), Call("put", (0,)), Call("put", (1,))]
    def put(self, state, table): return (state[0] or table == 0, state[1] or table == 1), None
    def read(self, state): return state, state

MODEL = Flags()

def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS t0 (n int); CREATE TABLE IF NOT EXISTS t1 (n int)")
    return con

def put(con, table): con.execute(f"INSERT INTO t{table} VALUES (1)")
def read(con): return tuple(bool(con.execute(f"SELECT n FROM t{table}").fetchall()) for table in (0, 1))
"""


def runner_for(directory, source):
    file = directory / "target.py"
    file.write_text(source)
    return Runner(file)


def run_check(directory, source, technique, part, seed=1):
    with runner_for(directory, source) as runner:
        return runner.run(Check(technique, part, seed=seed))


@pytest.mark.slow
@pytest.mark.skipif(not find_spec("libfaketime"), reason="libfaketime exists only for Linux on x86-64")
@pytest.mark.parametrize(
    ("old", "new", "status"),
    [
        pytest.param("now()", "now()", Status.PASSED, id="now"),
        pytest.param("now()", "CURRENT_TIMESTAMP", Status.PASSED, id="current_timestamp"),
        pytest.param(
            '(text) VALUES (%s)", [',
            '(free_at, text) VALUES (%s, %s)", [datetime.now(UTC), ',
            Status.PASSED,
            id="time from Python",
        ),
        pytest.param(
            "    row = ", "    q.execute('SELECT pg_sleep(0.01)')\n    row = ", Status.PASSED, id="pg_sleep ends"
        ),
        pytest.param("MINUTE =", AGES_ITS_ROWS + "MINUTE =", Status.PASSED, id="own wait function"),
        pytest.param("minutes=1", "seconds=58", Status.FAILED, id="lease too short"),
        pytest.param("minutes=1", "seconds=62", Status.FAILED, id="lease too long"),
    ],
)
def test_the_servers_clock_follows_pythons(old, new, status, tmp_path):
    assert old in QUEUE
    assert run_check(tmp_path, QUEUE.replace(old, new), "replay", "1-of-1").status is status


@pytest.mark.slow
def test_the_clock_is_restored_even_if_the_last_statement_had_to_wait(tmp_path):
    result = run_check(tmp_path, SLEEPS_IN_SQL, "replay", "1-of-1", seed=0)
    assert result.status is Status.PASSED, result.message
    assert result.stats.by_key()["steps"] == 1


@pytest.mark.slow
def test_schemas_types_functions_and_views_are_restored(tmp_path):
    result = run_check(tmp_path, COUNTER + CREATES_OBJECTS, "replay", "1-of-1")
    assert result.status is Status.PASSED, result.message
    assert result.stats.by_key()["steps"] == 3
    assert result.stats.by_key()["of"] == 3


@pytest.mark.slow
@pytest.mark.parametrize(("options", "status"), [("", Status.PASSED), ("-csynchronous_commit=off", Status.FAILED)])
def test_each_call_may_open_a_connection(options, status, tmp_path):
    source = COUNTER.replace('OPTIONS = ""', f"OPTIONS = {options!r}")
    assert run_check(tmp_path, source, "server", "add").status is status


@pytest.mark.slow
def test_a_call_may_listen_with_a_timeout(tmp_path):
    result = run_check(tmp_path, COUNTER + LISTENS, "replay", "1-of-1")
    assert result.status is Status.PASSED, result.message


@pytest.mark.slow
def test_a_worker_may_create_tables_before_and_after_it_starts(tmp_path):
    """The second check then begins with another schema, and must not use the connection of the first."""
    with runner_for(tmp_path, WORKER) as runner:
        first, second, *_ = [check for check in runner.checks if check.technique == "killed"]
        assert runner.run(first).status.found_nothing
        assert runner.run(second).status.found_nothing


def test_a_fork_that_takes_the_results_of_its_parent_is_found(tmp_path):
    with runner_for(tmp_path, COUNTER + KEEPS_CONNECTION + "FORKS = True\n") as runner:
        result = runner.run(Check("forks", "at the same time", seed=1))
    assert result.message.endswith("because forks share one connection")
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_a_fork_that_reconnects_passes(tmp_path):
    with runner_for(tmp_path, COUNTER + RECONNECTS_IN_FORK) as runner:
        assert runner.run(Check("forks", "at the same time", seed=1, effort=0.2)).status is Status.PASSED


@pytest.mark.slow
def test_the_timeline_of_a_double_claim_shows_the_wait_and_the_automatic_commit(tmp_path):
    timeline = run_check(tmp_path, QUEUE, "interleave", "claim").finding.diagnostic.timeline
    assert [(entry.actor, entry.text.partition(" jobs")[0]) for entry in timeline[-7:-2]] == [
        (0, "UPDATE"),
        (1, "claim()"),
        (1, "UPDATE"),
        (1, "waits for a lock"),
        (0, "COMMIT -- automatic"),
    ]


@pytest.mark.slow
def test_a_race_that_needs_a_different_rival_for_each_statement_is_found(tmp_path):
    assert run_check(tmp_path, READS_TWO_TABLES, "interleave", "read").status is Status.FAILED
