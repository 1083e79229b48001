"""Opening a data file is a failpoint, file locks never block silently, and timestamps follow the virtual clock."""

import fcntl
import os

import pytest

from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_blocked, on_failpoint
from fencepost.storage.time.clock import START


@pytest.mark.usefixtures("instruments")
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("queue.db.lock", {Failpoint(FailpointKind.FILE_OPEN, "opening data.lock")}),
        ("settings.json", {Failpoint(FailpointKind.FILE_OPEN, "opening another file")}),
        ("module.py", set()),
    ],
)
def test_opening_a_data_file_is_a_failpoint(name, expected, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    failpoints = set()
    with on_failpoint(failpoints.add):
        (tmp_path / name).write_text("")
    assert failpoints == expected


def test_a_call_that_waits_for_a_file_lock_is_reported_as_blocked(instruments, tmp_path):
    clock = instruments.clock
    with open(tmp_path / "lock", "w") as holder, open(tmp_path / "lock") as waiter:
        fcntl.flock(holder, fcntl.LOCK_EX)
        with pytest.raises(BlockingIOError):
            fcntl.flock(waiter, fcntl.LOCK_EX | fcntl.LOCK_NB)
        with clock.frozen(), clock.skipping_sleeps(0), on_blocked(holder.close):
            fcntl.flock(waiter, fcntl.LOCK_EX)
        assert holder.closed


def test_a_file_keeps_the_virtual_time_at_which_it_was_written(instruments, tmp_path):
    path = tmp_path / "lock"
    instruments.file_times.track(tmp_path)
    with instruments.clock.frozen():
        path.write_text("")
        assert os.stat(path).st_mtime == START
        instruments.clock.advance(10)
        assert os.stat(path).st_mtime == START
        assert [entry.stat().st_mtime for entry in os.scandir(tmp_path)] == [START]
