"""A signal that ends the process during a race must not cost the rows of an SQLite file."""

import signal
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest

import fencepost
from fencepost.base.host.signals import postponing_termination, uninterrupted

pytestmark = pytest.mark.essential

SCRIPT = """
import asyncio, os, signal, sqlite3, sys, fencepost

def delete():
    connection = sqlite3.connect("app.db", isolation_level=None)
    connection.execute("DELETE FROM customer")
    connection.close()
    os.kill(os.getpid(), int(sys.argv[1]))

with fencepost.sqlite("app.db"):
    {race}
"""
IN_MAIN_THREAD = "fencepost.race(delete, delete)"
IN_OTHER_THREAD = "asyncio.run(asyncio.to_thread(fencepost.race, delete, delete))"


@pytest.fixture
def path(tmp_path):
    path = tmp_path / "app.db"
    query(path, "PRAGMA journal_mode = WAL")
    query(path, "CREATE TABLE customer AS SELECT 'ann' AS name")
    return path


@pytest.fixture
def seen_by_handler(path):
    """The rows that a handler of the user's sees in each of its calls."""
    seen = []
    previous = signal.signal(signal.SIGTERM, lambda *_: seen.append(customers(path)))
    yield seen
    signal.signal(signal.SIGTERM, previous)


def query(path, sql):
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        return connection.execute(sql).fetchall()


def customers(path):
    return query(path, "SELECT name FROM customer")


def exit_status(path, number, race=IN_MAIN_THREAD):
    command = [sys.executable, "-c", SCRIPT.format(race=race), str(number)]
    return subprocess.run(command, cwd=path.parent, check=False).returncode  # noqa: S603


@pytest.mark.slow
@pytest.mark.parametrize(("number", "race"), [(signal.SIGHUP, IN_MAIN_THREAD), (signal.SIGTERM, IN_OTHER_THREAD)])
def test_the_process_ends_only_after_the_file_is_restored(path, number, race):
    assert exit_status(path, number, race) == -number
    assert customers(path) == [("ann",)]
    assert list(path.parent.iterdir()) == [path]


def test_a_handler_of_the_user_runs_after_the_file_is_restored(path, seen_by_handler):
    handler = signal.getsignal(signal.SIGTERM)

    def delete():
        query(path, "DELETE FROM customer")

    with fencepost.sqlite(path), pytest.raises(fencepost.Inconclusive, match="stopped by SIGTERM"):
        fencepost.race(delete, delete, check=lambda: signal.raise_signal(signal.SIGTERM))
    assert seen_by_handler == [[("ann",)]]
    assert signal.getsignal(signal.SIGTERM) is handler


def test_the_last_cleanup_is_not_interrupted(seen_by_handler):
    with postponing_termination(), uninterrupted():
        signal.raise_signal(signal.SIGTERM)
        assert not seen_by_handler
    assert len(seen_by_handler) == 1


@pytest.mark.slow
def test_a_killed_race_leaves_a_backup_that_the_next_one_names(path):
    path.chmod(0o600)
    assert exit_status(path, signal.SIGKILL) == -signal.SIGKILL
    assert customers(path) == []
    with fencepost.sqlite(path), pytest.raises(fencepost.Inconclusive, match=r"are in .*app\.db\.fencepost-backup"):
        fencepost.race(lambda: customers(path), lambda: customers(path))
    backup = path.with_name("app.db.fencepost-backup")
    assert customers(backup) == [("ann",)]
    assert backup.stat().st_mode == path.stat().st_mode


def test_the_backup_stays_if_the_file_cannot_be_restored(path):
    def destroy():
        path.write_bytes(b"no database" * 100)

    with fencepost.sqlite(path), pytest.raises(fencepost.Inconclusive, match=r"cannot read or restore .* are in "):
        fencepost.race(destroy, destroy)
    assert customers(path.with_name("app.db.fencepost-backup")) == [("ann",)]
