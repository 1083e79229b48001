"""The time that the code under test reads from the temporary Redis server."""

import os
import threading
import time

import pytest

from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.time.clock import START
from tests.storage.redis.test_own_server import start_storage

READ_TIME = "return redis.call('TIME')"
READERS = {
    "command": lambda client: client.time(),
    "transaction": lambda client: client.pipeline().get("a").time().execute()[1],
    "script": lambda client: client.eval(READ_TIME, 0),
    "loaded script": lambda client: client.register_script(READ_TIME)(),
}


@pytest.fixture
def instruments():
    return Instruments()


@pytest.fixture
def directory(tmp_path):
    return tmp_path / "storage"


def microseconds(reading):
    """Return the time since the start of the trial."""
    return (int(reading[0]) - int(START)) * 10**6 + int(reading[1])


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
def test_the_time_never_goes_back_and_repeats_to_the_millisecond(read, instruments, resources, directory):
    storage, client = start_storage(instruments, resources, directory)
    trials = []
    for _ in range(2):
        instruments.clock.move_to(START)
        storage.restore(directory, None)
        readings = []
        for _ in range(50):
            client.incr("a")
            readings.append(microseconds(read(client)))
        assert readings == sorted(set(readings))
        trials.append([reading // 1000 for reading in readings])
    assert trials[0] == trials[1]


def test_a_snapshot_is_later_than_the_time_that_a_fork_has_read(instruments, resources, directory):
    storage, client = start_storage(instruments, resources, directory)
    if (pid := os.fork()) == 0:
        try:
            for _ in range(5):
                client.set("latest", microseconds(client.time()))
        finally:
            os._exit(0)
    os.waitpid(pid, 0)
    storage.snapshot(directory)
    assert (instruments.clock.now() - START) * 10**6 > int(client.get("latest")) >= 4000


def test_the_time_never_goes_back_while_the_clock_of_python_runs(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    instruments.clock.run_since(instruments.clock.real_ns())
    readings = [microseconds(client.time()) for _ in range(50)]
    assert readings == sorted(readings)
    assert readings[-1] <= (instruments.clock.now() - START) * 10**6


def test_other_commands_and_scripts_take_no_time(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    client.set("time", "redis.call('TIME')")
    client.register_script("return redis.call('GET', 'time')")()
    client.get("time")
    assert instruments.clock.now() == START


def test_reading_the_time_does_not_keep_another_thread_from_timing_out(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    waiter = threading.Thread(target=client.blpop, args=("empty", 1), daemon=True)
    waiter.start()
    time.sleep(0.005)  # half of the shortened timeout
    client.time()
    waiter.join(timeout=3)
    assert not waiter.is_alive()


def test_the_server_follows_a_clock_that_is_set_back_on_purpose(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    client.time()
    instruments.clock.advance(-0.1)
    assert microseconds(client.time()) // 1000 == -100
