"""Races on plain files are found, locks are real waits, and private files cost nothing."""

import fcntl
import io
import mmap
import os
import sqlite3
import struct
import tempfile
import time
from contextlib import closing
from functools import partial
from os import write as imported_write
from pathlib import Path

import pytest

from fencepost.findings.traces import CallTrace
from fencepost.gate.engine.process_host import ProcessHost
from fencepost.storage.interception.failpoints import on_failpoint
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.interception.tracing import Recording

DATA = Path("data")
COUNTED_BOTH = {((1, 2), False), ((2, 1), False)}


class EarlierReferences:
    flock = fcntl.flock
    unlink = os.unlink


def increment():
    value = int(DATA.read_text()) + 1
    DATA.write_text(str(value))
    return value


def replace(path, text):
    with tempfile.NamedTemporaryFile("w", dir=".", delete=False) as file:
        file.write(text)
    os.replace(file.name, path)


def results_and_deadlocks(exploration):
    return {(results, deadlocked) for results, _state, deadlocked in exploration.outcomes}


def test_a_reader_sees_a_file_between_its_truncation_and_the_flush(files):
    exploration = files.explore(partial(DATA.write_text, "1"), DATA.read_text)
    assert {text for _, text in exploration.results} == {"0", "", "1"}


def test_a_reader_never_sees_a_part_of_a_replaced_file(files):
    exploration = files.explore(partial(replace, DATA, "1"), DATA.read_text)
    assert {text for _, text in exploration.results} == {"0", "1"}


def test_an_update_is_lost_on_files_that_were_open_before(files):
    handles = []

    def prepare():
        DATA.write_text("0")
        handles[:] = [files.handles.enter_context(DATA.open("r+")) for _ in range(2)]

    def add(number):
        value = int(handles[number].read()) + 1
        handles[number].seek(0)
        handles[number].write(str(value))
        handles[number].flush()

    files.prepare = prepare
    assert files.explore(partial(add, 0), partial(add, 1)).states == {(("data", "1"),), (("data", "2"),)}


def test_appends_interleave_also_through_an_imported_function(files):
    def append(*pieces):
        descriptor = os.open(DATA, os.O_WRONLY | os.O_APPEND)
        for piece in pieces:
            imported_write(descriptor, piece)
        os.close(descriptor)

    exploration = files.explore(partial(append, b"a", b"b"), partial(append, b"X"))
    assert {text for ((_, text),) in exploration.states} == {"0Xab", "0aXb", "0abX"}


def test_an_entry_of_a_scan_can_vanish_before_its_stat(files):
    def sizes():
        try:
            return sum(entry.stat().st_size for entry in os.scandir())
        except FileNotFoundError:
            return "vanished"

    assert {size for size, _ in files.explore(sizes, DATA.unlink).results} == {0, 1, "vanished"}


def test_the_order_of_creation_counts_if_a_directory_is_listed(files):
    actors = (Path("a").mkdir, Path("b").mkdir, lambda: tuple(os.listdir()))
    assert files.explore(*actors).outcomes == files.brute_force(*actors).outcomes


def test_both_can_find_a_database_missing(files):
    def connect():
        is_new = not os.path.exists("db")
        with closing(sqlite3.connect("db")):
            return is_new

    assert files.explore(connect, connect).results == {(True, False), (False, True), (True, True)}


def test_temporary_files_do_not_multiply_the_schedules(files):
    assert files.explore(partial(replace, "a", "1"), partial(replace, "b", "2")).schedules == 1
    # Two orders of the renames, and one schedule before the search knows which names are random.
    assert files.explore(partial(replace, DATA, "1"), partial(replace, DATA, "2")).schedules <= 3


def write_through_mmap():
    with DATA.open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        file.close()
        os.path.exists("unrelated")
        memory[:] = b"1"


def write_through_raw_file():
    with io.FileIO(DATA, "r+") as file:
        os.path.exists("unrelated")
        file.write(b"1")


@pytest.mark.parametrize("write", [write_through_mmap, write_through_raw_file])
def test_a_write_that_is_not_seen_still_conflicts(files, write):
    def read_late():
        return os.path.exists("marker"), DATA.read_text()

    actors = (lambda: (Path("marker").mkdir(), write()), read_late)
    assert {seen for _, seen in files.explore(*actors).results} >= {(True, "0"), (True, "1"), (False, "1")}


def lock_range(command, descriptor):
    fcntl.fcntl(descriptor, command, struct.pack("hhqqi", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lock", "host"),
    [
        pytest.param(lambda descriptor: fcntl.flock(descriptor, fcntl.LOCK_EX), None, id="flock in threads"),
        pytest.param(lambda descriptor: fcntl.flock(descriptor, fcntl.LOCK_EX), ProcessHost, id="flock"),
        pytest.param(lambda descriptor: fcntl.lockf(descriptor, fcntl.LOCK_EX), ProcessHost, id="lockf"),
        pytest.param(lambda descriptor: os.lockf(descriptor, os.F_LOCK, 0), ProcessHost, id="os.lockf"),
        pytest.param(partial(lock_range, fcntl.F_SETLKW), ProcessHost, id="F_SETLKW"),
        pytest.param(partial(lock_range, fcntl.F_OFD_SETLKW), None, id="F_OFD_SETLKW"),
    ],
)
def test_a_lock_excludes_others_until_its_file_is_closed(files, lock, host):
    def increment_with_lock():
        with open("lock", "a") as file:
            lock(file.fileno())
            return increment()

    exploration = files.explore(increment_with_lock, increment_with_lock, host=host)
    assert results_and_deadlocks(exploration) == COUNTED_BOTH


def test_a_lock_on_a_file_elsewhere_is_released_by_an_unseen_close(files, tmp_path):
    def try_lock():
        has_finished = os.path.exists("marker")
        with open(tmp_path / "lock", "a") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return has_finished, "busy"
            return has_finished, "free"

    def hold_lock():
        with open(tmp_path / "lock", "a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            os.mkdir("marker")
            os.path.exists("unrelated")

    assert files.explore(hold_lock, try_lock).outcomes == files.brute_force(hold_lock, try_lock).outcomes


@pytest.mark.slow
@pytest.mark.parametrize(("name", "hangs"), [("flock", True), ("lockf", False)])
def test_opposite_lock_orders_hang_only_where_the_kernel_detects_no_deadlock(files, name, hangs):
    lock = getattr(fcntl, name)

    def lock_both(first_name, second_name):
        with open(first_name, "a") as first, open(second_name, "a") as second:
            lock(first, fcntl.LOCK_EX)
            lock(second, fcntl.LOCK_EX)

    files.prepare = lambda: (Path("a").touch(), Path("b").touch())
    exploration = files.explore(partial(lock_both, "a", "b"), partial(lock_both, "b", "a"), host=ProcessHost)
    assert exploration.can_deadlock == hangs
    assert (None, "OSError(35, 'Resource deadlock avoided')") in exploration.results


def test_a_lock_through_an_earlier_reference_is_a_step(files):
    def try_lock():
        with DATA.open() as file:
            try:
                EarlierReferences.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
            return True

    assert files.explore(try_lock, try_lock).results == {(True, True), (True, False), (False, True)}


def test_a_deletion_through_an_earlier_reference_is_a_step(files):
    assert files.explore(partial(EarlierReferences.unlink, DATA), DATA.exists).results == {(None, False), (None, True)}


def test_polling_for_a_lock_directory_ends(files):
    instruments = Instruments()

    def increment_with_lock():
        with instruments.clock.skipping_sleeps(0):
            while True:
                try:
                    os.mkdir("lock")
                    break
                except FileExistsError:
                    time.sleep(1)
        value = increment()
        os.rmdir("lock")
        return value

    with instruments.clock.installed(), instruments.clock.frozen():
        exploration = files.explore(increment_with_lock, increment_with_lock)
    assert results_and_deadlocks(exploration) == COUNTED_BOTH
    assert exploration.schedules < 20  # without the sleep as evidence, there are 20 rounds


def test_failpoints_and_traces_are_the_same_as_without_a_scheduler(files):
    def record():
        failpoints = []
        trace = CallTrace()
        with Recording(trace), on_failpoint(failpoints.append):
            increment()
            os.rename(DATA, "other")
        return tuple(failpoints), tuple(event.what for event in trace.events)

    with Instruments().installed():
        files.reset()
        expected = record()
        assert len(expected[0]) == 2
        assert files.explore(record).results == {(expected,)}
