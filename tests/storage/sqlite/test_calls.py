"""Each way in which ``sqlite3`` runs a statement leads to the correct steps."""

import sqlite3
from functools import partial
from sqlite3 import Connection as EarlyConnection
from sqlite3 import Cursor as EarlyCursor

import pytest

from fencepost.schedules.executions import Refusal
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.strategies import replay
from fencepost.schedules.threads import ThreadHost
from fencepost.storage.interception.failpoints import on_failpoint
from fencepost.storage.sqlite.backend import scheduled_sqlite
from fencepost.storage.sqlite.interceptor import SqliteInterceptor
from fencepost.storage.time.clock import VirtualClock
from tests.storage.sqlite.helpers import SCHEMA, results, script, timeline

READ = "SELECT val FROM item WHERE id = 1"
WRITE = "UPDATE item SET val = val + 1 WHERE id = 1"
INSERT = "INSERT INTO item VALUES (?, 0)"


def steps(bench, function):
    execution = bench.replay("", function)
    assert execution.outcomes[0].error is None
    return [line.removeprefix("A ") for line in timeline(execution)]


def test_a_statement_that_nobody_can_observe_is_no_step(bench):
    statements = ["PRAGMA foreign_keys = ON", "SELECT 1", "BEGIN", "SAVEPOINT a", "RELEASE a", "COMMIT", READ]
    assert steps(bench, script(bench.connect(), *statements)) == [READ]


def test_only_a_real_change_to_or_from_wal_mode_is_a_step(journal):
    statements = ["PRAGMA journal_mode = TRUNCATE", "PRAGMA journal_mode = WAL", "PRAGMA journal_mode = wal"]
    assert steps(journal, script(journal.connect(), *statements)) == ["PRAGMA journal_mode = WAL"]


def test_a_database_in_memory_is_private(journal):
    def actor():
        connection = sqlite3.connect(":memory:")
        connection.executescript(SCHEMA)
        connection.close()

    assert steps(journal, actor) == []


def test_a_shared_cache_is_not_private(journal):
    first, second = (sqlite3.connect("file:shared?mode=memory&cache=shared", uri=True) for _ in range(2))
    first.executescript(SCHEMA)
    found = journal.explore(script(first, WRITE, "ROLLBACK"), script(second, READ))
    first.close()
    second.close()
    assert set(found) == {(None, 10), (None, "SQLITE_LOCKED_SHAREDCACHE")}


@pytest.mark.parametrize("ending", ["commit", "block", "isolation_level", "executescript"])
def test_an_implicit_transaction_ends_with_a_step(bench, ending):
    connection = bench.connect(isolation_level="")
    endings = {
        "commit": connection.commit,
        "block": lambda: connection.__exit__(None, None, None),
        "isolation_level": lambda: setattr(connection, "isolation_level", None),
        "executescript": lambda: connection.executescript(""),
    }

    def actor():
        connection.execute(INSERT, [4])
        endings[ending]()

    assert steps(bench, actor) == ["INSERT INTO item VALUES (4, 0)", "COMMIT"]
    assert bench.values == [10, 20, 30, 0]


def test_a_block_whose_commit_fails_rolls_back(journal):
    connection = journal.connect(isolation_level="", timeout=0)

    def write():
        with connection:
            connection.execute(WRITE)

    execution = journal.replay("ABBB", script(journal.connect(), "BEGIN", READ, "COMMIT"), write)
    assert timeline(execution)[1:4] == [f"B {WRITE}", "B COMMIT", "B ROLLBACK"]
    assert results(execution) == (10, "SQLITE_BUSY")


def test_a_batch_within_a_transaction_is_one_step(bench):
    connection = bench.connect(isolation_level="")
    assert steps(bench, lambda: connection.executemany(INSERT, iter([[4], [5]]))) == [INSERT]


def test_a_batch_in_autocommit_mode_has_a_step_for_each_row(bench):
    connection = bench.connect()
    counts = []
    found = bench.explore(
        lambda: counts.append(connection.executemany(INSERT, [[4], [5]]).rowcount),
        script(bench.connect(), "SELECT count(*) FROM item"),
    )
    assert {count for _, count in found} == {3, 4, 5}
    assert set(counts) == {2}


def test_the_error_of_a_batch_belongs_to_its_row(bench):
    connection = bench.connect()
    execution = bench.replay("", lambda: connection.executemany(INSERT, [[4], [1], [5]]))
    assert [action.response.refusal for action in execution.actions] == [None, Refusal.UNIQUE_VIOLATION]
    assert results(execution) == ("SQLITE_CONSTRAINT_PRIMARYKEY",)


def test_a_script_has_a_step_for_each_statement(bench):
    connection = bench.connect(isolation_level="")
    trigger = "CREATE TRIGGER keep AFTER DELETE ON item BEGIN INSERT INTO item VALUES (9, length(';')); END;"
    statements = [f"{WRITE};", "BEGIN IMMEDIATE;", trigger, "DELETE FROM item WHERE id = 3;", "COMMIT"]
    assert steps(bench, lambda: connection.executescript("\n".join(statements))) == statements
    assert bench.values == [11, 20, 1]


def test_a_response_says_what_was_fetched_or_changed(bench):
    queries = [READ, "SELECT * FROM item", "SELECT val FROM item WHERE id = 9", "DELETE FROM item WHERE id < 3"]
    execution = bench.replay("", script(bench.connect(), *queries))
    assert [action.response.summary for action in execution.actions] == ["10", "3 rows", "0 rows", "2 rows"]


class FormatCursor(EarlyCursor):
    def execute(self, sql, parameters=()):
        return super().execute(sql.replace("%s", "?"), parameters)


class CountingConnection(EarlyConnection):
    commits = 0

    def commit(self):
        self.commits += 1
        super().commit()


@pytest.mark.parametrize("factory", [FormatCursor, lambda connection: FormatCursor(connection)])  # noqa: PLW0108
def test_classes_that_were_defined_before_the_patch_are_extended(journal, factory):
    connection = journal.connect(factory=CountingConnection, isolation_level="")

    def actor():
        connection.cursor(factory).execute("DELETE FROM item WHERE id = %s", [1])
        connection.commit()

    assert steps(journal, actor) == ["DELETE FROM item WHERE id = 1", "COMMIT"]
    assert isinstance(connection, CountingConnection)
    assert connection.commits == 1


def test_a_blob_conflicts_with_everything(journal):
    connection = journal.connect()
    connection.execute("UPDATE item SET val = x'00' WHERE id = 1")

    def write():
        with connection.blobopen("item", "val", 1) as blob:
            blob.write(b"a")

    assert set(journal.explore(write, script(journal.connect(), READ))) == {(None, b"\0"), (None, b"a")}


def test_a_function_may_query_another_connection(journal):
    connection = journal.connect()
    connection.create_function("first_value", 0, script(journal.connect(), READ))
    sql = "SELECT first_value() FROM item WHERE id = 2"
    assert steps(journal, script(connection, sql)) == [sql, READ]


def run_watched(path, function):
    """Return the failpoints of a function with and without the scheduler, as ``interleave`` sets things up."""
    interceptor = SqliteInterceptor(VirtualClock())
    plain, scheduled = [], []
    with interceptor.installed(), interceptor.watching(0, sql_follows_clock=False):
        with on_failpoint(lambda failpoint: plain.append(failpoint.text)):
            function(path / "plain.db")
        host = ThreadHost(lambda: function(path / "scheduled.db"))
        with scheduled_sqlite() as backend, on_failpoint(lambda failpoint: scheduled.append(failpoint.text)):
            execution = Scheduler([backend]).run([host], replay(()))
        host.close()
    assert execution.outcomes[0].error is None
    return plain, scheduled


def test_the_failpoints_are_the_same_as_without_the_scheduler(tmp_path):
    def work(path):
        connection = sqlite3.connect(path)
        connection.execute("PRAGMA journal_mode = WAL")
        connection.executescript(f"{SCHEMA} BEGIN; {WRITE}; -- done\n COMMIT; -- really")
        with connection:
            connection.executemany(INSERT, [[4], [5]])
        connection.isolation_level = None
        connection.executemany(INSERT, [[6], [7]])
        connection.close()

    plain, scheduled = run_watched(tmp_path, work)
    assert scheduled == plain
    assert len(plain) == 12


@pytest.mark.parametrize(
    ("timeout", "pragma", "expected"),
    [(5, "", None), (0, "", "SQLITE_BUSY"), (0, "busy_timeout = 100", None), (5, "busy_timeout(0)", "SQLITE_BUSY")],
)
def test_a_watched_connection_waits_if_its_own_timeout_says_so(tmp_path, timeout, pragma, expected):
    interceptor = SqliteInterceptor(VirtualClock(), allows_any_thread=True)
    with interceptor.installed(), interceptor.watching(0, sql_follows_clock=False), scheduled_sqlite() as backend:
        holder, waiter = (sqlite3.connect(tmp_path / "test.db", timeout=timeout) for _ in range(2))
        waiter.execute(f"PRAGMA {pragma or 'busy_timeout'}")
        hosts = [ThreadHost(script(connection, "BEGIN IMMEDIATE", "ROLLBACK")) for connection in (holder, waiter)]
        execution = Scheduler([backend]).run(hosts, replay((0, 1)))
        for resource in (*hosts, holder, waiter):
            resource.close()
    assert results(execution) == (None, expected)


def test_without_autocommit_a_commit_releases_the_locks(bench):
    def increment(connection):
        connection.execute(WRITE)
        connection.commit()
        with connection:
            return script(connection, READ)()

    connections = [bench.connect(), bench.connect()]
    for connection in connections:
        connection.autocommit = False
    found = bench.explore(*(partial(increment, connection) for connection in connections))
    assert set(found) == {(11, 12), (12, 12), (12, 11)}
