"""``examples/lease_queue.py`` runs as the manual says, and its loop survives a locked database."""

import re
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest

import worker
from chaos.targets import PROJECT_ROOT
from examples import lease_queue


def test_two_workers_deliver_every_order_and_the_dead_one_after_a_redrive():
    command = [sys.executable, "-S", "-m", "examples.lease_queue"]  # without any installed package
    process = subprocess.run(command, cwd=PROJECT_ROOT, capture_output=True, text=True, check=True)  # noqa: S603
    # On a busy machine, a lease can expire while its job is being sent.
    lines = [re.sub(r"^(alice|bob): ", "", line) for line in process.stdout.splitlines() if "stale" not in line]
    assert sorted(lines[:5]) == [f"order-{number} is {'dead' if number == 3 else 'done'}" for number in range(1, 6)]
    assert lines[5:] == ["dead: [('order-3', 'permanent')]", "order-3 is done", "dead: []"]


@pytest.fixture
def path(tmp_path):
    with closing(worker.open_queue(tmp_path / "queue.db")) as con:
        worker.enqueue(con, {"id": "a", "qty": 1}, lease_queue.now_ms(), lease_queue.TTL_MS)
    return tmp_path / "queue.db"


def test_a_job_whose_finish_meets_a_lock_is_sent_again(path, monkeypatch, capsys):
    sent = []
    with closing(sqlite3.connect(path, isolation_level=None)) as other:

        def send(order):
            sent.append(order["id"])
            if len(sent) == 1:
                other.execute("BEGIN EXCLUSIVE")
            return True

        monkeypatch.setattr("time.sleep", lambda _seconds: other.rollback())
        lease_queue.work(path, "alice", send)
    assert sent == ["a", "a"]
    assert capsys.readouterr().out == "alice: a is done\n"


def test_any_other_error_of_the_database_ends_the_loop(path):
    with closing(sqlite3.connect(path)) as other:
        other.execute("ALTER TABLE jobs RENAME COLUMN token TO other")
    with pytest.raises(sqlite3.OperationalError, match="no such column"):
        lease_queue.work(path, "alice", lease_queue.send_any_order)
