"""A statement waits, and fails, exactly where SQLite makes it."""

import sqlite3

import pytest

from fencepost.schedules.executions import Refusal
from fencepost.schedules.strategies import replay
from tests.storage.sqlite.helpers import results, script, timeline

pytestmark = pytest.mark.slow

READ = "SELECT val FROM item WHERE id = 1"
WRITE = "UPDATE item SET val = val + 1 WHERE id = 1"


def test_a_second_writer_waits_for_the_first(bench):
    actors = [script(bench.connect(), "BEGIN IMMEDIATE", WRITE, "COMMIT") for _ in range(2)]
    execution = bench.replay("ABAA", *actors)
    assert timeline(execution) == [
        *("A BEGIN IMMEDIATE", "B BEGIN IMMEDIATE (waits)", f"A {WRITE}", "A COMMIT"),
        *("B BEGIN IMMEDIATE", f"B {WRITE}", "B COMMIT"),
    ]
    assert bench.values[0] == 12


@pytest.mark.parametrize("by_pragma", [False, True])
def test_without_a_timeout_the_second_writer_fails(bench, by_pragma):
    second = script(bench.connect(), "PRAGMA busy_timeout = 0", WRITE) if by_pragma else None
    second = second or script(bench.connect(timeout=0), WRITE)
    execution = bench.replay("AB", script(bench.connect(), "BEGIN IMMEDIATE", "COMMIT"), second)
    assert results(execution) == (None, "SQLITE_BUSY")
    assert execution.actions[1].response.refusal is Refusal.LOCK_NOT_AVAILABLE


def test_the_timeout_of_a_connection_is_as_before(journal):
    connection = journal.connect(timeout=0.001)
    journal.replay("", script(connection, WRITE))
    journal.connect().execute("BEGIN IMMEDIATE")
    with pytest.raises(sqlite3.OperationalError, match="locked"):
        connection.execute(WRITE)
    assert connection.execute("PRAGMA busy_timeout").fetchone() == (1,)


def test_a_reader_that_upgrades_fails_at_once(bench):
    upgrader = script(bench.connect(), "BEGIN", READ, WRITE)
    execution = bench.replay("ABAB", upgrader, script(bench.connect(), "BEGIN IMMEDIATE", "ROLLBACK"))
    assert results(execution) == ("SQLITE_BUSY", None)
    assert not any(action.wait for action in execution.actions)


def test_a_commit_waits_for_a_reader_and_keeps_new_readers_out(journal):
    reader = script(journal.connect(), "BEGIN", READ, "COMMIT")
    writer = script(journal.connect(), "BEGIN", WRITE, "COMMIT")
    execution = journal.replay("ABBCAB", reader, writer, script(journal.connect(), READ))
    assert timeline(execution) == [
        *(f"A {READ}", f"B {WRITE}", "B COMMIT (waits)", f"C {READ} (waits)"),
        *("A COMMIT", "B COMMIT", f"C {READ}"),
    ]
    assert results(execution) == (10, None, 11)


def test_an_automatic_commit_keeps_the_write_lock_while_it_waits(journal):
    connection = journal.connect()

    def upgrade():
        with connection:
            script(connection, "BEGIN", READ, WRITE)()

    execution = journal.replay("ABA", upgrade, script(journal.connect(), WRITE))
    assert timeline(execution) == [f"A {READ}", f"B {WRITE} (waits)", f"A {WRITE}", "A ROLLBACK", f"B {WRITE}"]
    assert results(execution) == ("SQLITE_BUSY", None)


def test_in_wal_mode_a_reader_keeps_its_snapshot_and_cannot_write_from_it(wal):
    connection = wal.connect()
    seen = []

    def reader():
        seen.extend([script(connection, "BEGIN", READ)(), script(connection, READ)()])
        connection.execute(WRITE)

    execution = wal.replay("ABAA", reader, script(wal.connect(), WRITE))
    assert seen == [10, 10]
    assert results(execution) == ("SQLITE_BUSY_SNAPSHOT", None)
    assert execution.actions[-1].response.refusal is Refusal.SERIALIZATION_FAILURE


def test_an_unfinished_cursor_keeps_its_lock(journal):
    connection = journal.connect()

    def iterate():
        for _ in connection.execute("SELECT * FROM item"):
            connection.execute(READ).fetchall()

    assert set(journal.explore(iterate, script(journal.connect(timeout=0), WRITE))) == {
        (None, None),
        (None, "SQLITE_BUSY"),
    }


@pytest.mark.parametrize("end", [sqlite3.Cursor.fetchall, sqlite3.Cursor.close, id], ids=["fetch", "close", "drop"])
def test_returning_commits_when_its_cursor_ends(journal, end):
    connection = journal.connect()
    sql = "UPDATE item SET val = 0 RETURNING id"

    def write():
        cursor = connection.execute(sql)
        getattr(cursor, end.__name__, lambda: None)()

    execution = journal.replay("AB", script(journal.connect(), "BEGIN", READ, "COMMIT"), write)
    assert timeline(execution) == [f"A {READ}", f"B {sql} (waits)", "A COMMIT", f"B {sql}"]
    assert journal.values == [0, 0, 0]


def test_a_wait_times_out_if_the_lock_is_never_released(bench):
    execution = bench.replay("AB", script(bench.connect(), "BEGIN", WRITE), script(bench.connect(), WRITE))
    assert results(execution) == (None, "SQLITE_BUSY")
    assert execution.steps[-1].timed_out
    assert bench.values[0] == 10


@pytest.mark.parametrize("closes", [True, False], ids=["close", "garbage"])
@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_the_end_of_a_connection_releases_its_locks(bench, closes):
    def abandon():
        connection = sqlite3.connect(bench.path)
        script(connection, WRITE, WRITE)()
        if closes:
            connection.close()

    found = bench.explore(abandon, script(bench.connect(), f"{WRITE} RETURNING val"))
    assert set(found) == {(None, 11)}
    assert len(found) > 1


def test_a_writer_waits_for_the_lock_of_an_attached_database(bench, tmp_path):
    other = tmp_path / "other.db"
    connection = bench.connect()
    connection.executescript(f"ATTACH '{other}' AS other; CREATE TABLE other.log (val)")
    holder = sqlite3.connect(other, isolation_level=None)
    # It has read only from the main database, so this is no upgrade.
    writer = script(connection, "BEGIN", READ, "DELETE FROM log", "COMMIT")
    execution = bench.replay("ABBA", script(holder, "BEGIN IMMEDIATE", "ROLLBACK"), writer)
    holder.close()
    assert "B DELETE FROM log (waits)" in timeline(execution)
    assert results(execution) == (None, 10)


def test_actors_that_share_a_connection_see_each_other_s_transaction(bench):
    connection = bench.connect()
    found = bench.explore(script(connection, "BEGIN", WRITE, "ROLLBACK"), script(connection, READ))
    assert set(found) == {(None, 10), (None, 11)}


def test_a_shared_connection_is_not_entered_while_it_waits(bench):
    shared = bench.connect()
    holder = script(bench.connect(), "BEGIN IMMEDIATE", "ROLLBACK")
    execution = bench.replay(
        "ABCAB", holder, script(shared, WRITE), script(shared, "SELECT val FROM item WHERE id = 1")
    )
    assert results(execution) == (None, None, 11)


def test_a_checkpoint_waits_for_a_reader(wal):
    checkpoint = script(wal.connect(), WRITE, "PRAGMA wal_checkpoint(TRUNCATE)")
    execution = wal.replay("ABB", script(wal.connect(), "BEGIN", READ, "COMMIT"), checkpoint)
    assert "B PRAGMA wal_checkpoint(TRUNCATE) (waits)" in timeline(execution)
    assert results(execution) == (10, 0)


def test_a_connection_forgets_a_table_that_an_earlier_execution_has_created(journal):
    holder = script(journal.connect(), "BEGIN EXCLUSIVE", "ROLLBACK")
    create_twice = script(journal.connect(timeout=0), *["CREATE TABLE extra (id)"] * 2)
    with journal.running(create_twice, holder) as run:
        assert results(run(replay((0, 0)))) == ("SQLITE_ERROR", None)
        assert results(run(replay((1, 0)))) == ("SQLITE_BUSY", None)  # not "table extra already exists"
