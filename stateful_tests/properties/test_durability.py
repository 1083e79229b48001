"""What the two shipped programs confirm survives a power loss, even if the process that committed it has died.

In the journal mode DELETE, SQLite commits by deleting its journal, and does not wait for the deletion to reach the
disk. Until somebody syncs the directory, a power loss can bring the journal back, and the next connection then rolls
the transaction back. These tests put the journal back in just that case. The technique ``power_cut`` tries many more
states of the disk, in any journal mode, but no retry.
"""

import os
import sqlite3
from contextlib import closing, suppress
from pathlib import Path
from unittest import mock

import pytest

from chaos.callbacks import Cancelled
from chaos.servers import answers_to
from chaos.targets import Worker, select
from model.calls import Call, predict
from model.comparison import assert_same
from stateful_tests.cases.coverage import each_change
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.database import write_rows

ENQUEUE = Call("enqueue", "a", 5, 0, 20, 2)
EVENT = Call("consume_line", b"EVENT 0 7\n")


class Disk:
    """Remembers the journal of the latest commit, until the directory is synced."""

    def __init__(self, path):
        self.path = path
        self.dies_at_sync = False
        self._journal = Path(f"{path}-journal")
        self._undeleted = path.with_name("undeleted")

    def before_statement(self, _sql):
        if self._journal.exists():
            self._undeleted.unlink(missing_ok=True)
            self._undeleted.hardlink_to(self._journal)

    def sync(self, descriptor, *_command):
        if self.dies_at_sync:
            self.dies_at_sync = False
            CALL_LOG.comment("the process dies after its COMMIT, before it has synced the directory")
            raise Cancelled
        if os.path.samestat(os.fstat(descriptor), self.path.parent.stat()) and not self._journal.exists():
            self._undeleted.unlink(missing_ok=True)

    def lose_power(self):
        CALL_LOG.comment("the power fails")
        with suppress(FileNotFoundError):
            self._undeleted.rename(self._journal)


@pytest.fixture
def disk(path, monkeypatch):
    disk = Disk(path)
    connect = sqlite3.connect

    def connect_and_trace(*arguments, **keywords):
        con = connect(*arguments, **keywords)
        con.set_trace_callback(disk.before_statement)
        return con

    monkeypatch.setattr("sqlite3.connect", connect_and_trace)
    monkeypatch.setattr("os.fsync", disk.sync)
    monkeypatch.setattr("os.fdatasync", disk.sync, raising=False)
    with mock.patch("fcntl.fcntl", disk.sync):  # F_FULLFSYNC, on macOS
        yield disk


def shipped(programs, name):
    if not programs[name].target.is_shipped:
        pytest.skip("the contract promises nothing about a power loss; `fencepost gate` warns of one")
    if pragma_of(programs[name], "journal_mode") != "delete":
        pytest.skip("in this journal mode, SQLite itself waits until a commit is on the disk")
    return programs[name]


def pragma_of(program, name):
    with program.database(program.target.model.State()) as database:
        return select(database.con, f"PRAGMA {name}")[0][0]


@pytest.mark.should
@pytest.mark.parametrize("name", ["worker", "client"])
def test_the_journal_is_on_the_disk_and_each_commit_waits_for_it(programs, name):
    assert pragma_of(programs[name], "journal_mode") in ("delete", "truncate", "persist", "wal")
    assert pragma_of(programs[name], "synchronous") >= 2  # FULL


def make(program, path, call):
    with closing(program.target.open(program.module, path)) as con:
        return program.target.perform(program.module, con, call.real(), None)


def die_after_the_commit(program, disk, call):
    with closing(program.target.open(program.module, disk.path)) as con, pytest.raises(Cancelled):  # noqa: PT012
        disk.dies_at_sync = True
        program.target.perform(program.module, con, call.real(), None)


def test_a_change_survives_a_power_loss_once_the_call_has_returned(programs, disk, operation):
    program = shipped(programs, operation.program.target.name)
    for scenario in each_change(type(program.target), operation.name):
        CALL_LOG.start_over()
        program.target.open(program.module, disk.path).close()
        write_rows(disk.path, scenario.state)
        make(program, disk.path, scenario.call)
        disk.lose_power()
        assert_same(program.target.read_committed(disk.path), scenario.prediction.after, "after a power loss, rows")


@pytest.mark.parametrize(("name", "call"), [("worker", ENQUEUE), ("client", EVENT)], ids=["worker", "client"])
def test_a_duplicate_is_confirmed_only_once_it_is_durable(programs, disk, name, call):
    program = shipped(programs, name)
    stored, _ = predict(program.target.model.State(), call)
    with closing(program.target.open(program.module, disk.path)) as retrying:
        die_after_the_commit(program, disk, call)
        assert program.target.perform(program.module, retrying, call.real(), None) == predict(stored, call)[1]
    disk.lose_power()
    assert_same(program.target.read_committed(disk.path), stored, "after a power loss, rows")


def test_a_client_resumes_only_after_an_event_that_is_durable(programs, disk):
    program = shipped(programs, "client")
    die_after_the_commit(program, disk, EVENT)
    assert answers_to(program.module, disk.path, []) == b"RESUME 0\n"
    disk.lose_power()
    assert program.target.read_committed(disk.path).ledger == ((0, 7),)


@pytest.mark.parametrize("is_a_retry", [False, True], ids=["first", "after a crash"])
def test_a_worker_finds_a_queue_that_was_opened_before_a_power_loss(programs, disk, is_a_retry):
    worker = shipped(programs, "worker").module
    disk.dies_at_sync = is_a_retry
    with suppress(Cancelled):
        worker.open_queue(disk.path).close()
    if is_a_retry:
        worker.open_queue(disk.path).close()
    disk.lose_power()
    assert Worker.read_committed(disk.path) == Worker.model.State()
