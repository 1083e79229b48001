"""The time that the code under test reads from the temporary Redis server."""

import contextlib
import os
import socket
import threading
import time
from contextlib import closing

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox, Topic
from fencepost.drivers.resp import encode_commands
from fencepost.storage.files.opens import FileOpenInterceptor
from fencepost.storage.interception.failpoints import on_failpoint
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.redis.clock import MAX_PACKETS_PER_MS, ClockSync
from fencepost.storage.time.clock import START
from fencepost.storage.time.server_clock import ServerClock
from tests.storage.redis.support import connect, start_storage

NULL_ARRAY = b"*-1\r\n"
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


@pytest.mark.parametrize("has_item", [False, True])
def test_the_timeout_of_a_blocking_command_passes_if_it_expires(has_item, instruments, resources, directory):
    resources.enter_context(instruments.clock.installed())
    _, client = start_storage(instruments, resources, directory)
    client.set("lock", 1, ex=3)
    if has_item:
        client.rpush("free", 1)
    with instruments.clock.skipping_sleeps(longest_s=0):
        client.blpop("free", 4)
    assert (round(time.time() - START, 6), client.exists("lock")) == ((0, 1) if has_item else (4.0011, 0))


def test_the_empty_response_of_another_command_is_no_timeout(instruments, resources, directory):
    resources.enter_context(instruments.clock.installed())
    _, client = start_storage(instruments, resources, directory)
    with instruments.clock.skipping_sleeps(longest_s=0):
        client.pipeline(transaction=False).get("missing").blpop("free", 4).execute()
    assert time.time() == START


def test_the_next_command_sees_a_wait_of_one_second(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    for _ in range(200):
        client.set("lease", 1, px=900)
        instruments.clock.advance(1)
        assert not client.exists("lease")


def test_the_next_command_sees_a_wait_of_two_milliseconds(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    for _ in range(200):
        client.set("lease", 1, px=1)
        assert client.exists("lease")
        instruments.clock.advance(0.002)
        assert not client.exists("lease")


def test_a_loop_that_waits_exactly_for_the_rest_of_a_lease_ends(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    client.set("lease", 1, px=900)
    for _ in range(MAX_PACKETS_PER_MS):
        instruments.clock.advance(client.pttl("lease") / 1000)
        if not client.exists("lease"):
            break
    assert not client.exists("lease")


def test_only_the_wait_with_a_timeout_ends_in_a_packet_that_has_both_kinds(instruments, resources, directory):
    storage, client = start_storage(instruments, resources, directory)
    with connect(storage, directory) as connection:
        connection.sendall(encode_commands(["BLPOP", "empty", 1], ["BLPOP", "jobs", 0]))
        assert connection.recv(99) == NULL_ARRAY
        client.rpush("jobs", "first")
        assert b"first" in connection.recv(99)


def test_an_unread_response_is_not_taken_for_that_of_a_blocking_command(instruments, resources, directory):
    storage, _ = start_storage(instruments, resources, directory)
    with connect(storage, directory) as connection, connection.makefile("rb") as responses:
        connection.sendall(encode_commands(["INCR", "a"]))
        connection.recv(1, socket.MSG_PEEK)
        connection.sendall(encode_commands(["BLPOP", "empty", 1]))
        assert [responses.readline(), responses.readline()] == [b":1\r\n", NULL_ARRAY]


def test_a_blocking_command_of_a_client_that_bypasses_the_interceptor_times_out(instruments, resources, directory):
    storage, _ = start_storage(instruments, resources, directory)
    with connect(storage, directory) as connection:
        os.write(connection.fileno(), encode_commands(["BLPOP", "empty", 0.01]))
        assert connection.recv(99) == NULL_ARRAY


def test_setting_the_clock_and_ending_a_wait_are_no_failpoints(instruments, resources, directory):
    resources.enter_context(FileOpenInterceptor().installed())
    _, client = start_storage(instruments, resources, directory)
    client.ping()  # connecting may import modules
    failpoints = []
    instruments.clock.advance(1)
    with on_failpoint(failpoints.append):
        client.blpop("empty", 1)
    assert [failpoint.text for failpoint in failpoints] == ["BLPOP empty 1"]


def test_a_clock_that_the_server_ignores_is_reported(instruments, server, tmp_path, monkeypatch):
    monkeypatch.setattr("fencepost.storage.redis.clock.MAX_STALE_READINGS", 3)
    sync = ClockSync(server.url, instruments.clock, ServerClock(tmp_path / "time", instruments.clock))
    with (
        closing(sync),
        instruments.clock.frozen(),
        pytest.raises(ConfigError, match="did not adopt the simulated time"),
    ):
        sync.sync()


@pytest.mark.parametrize(
    "commands",
    [
        [[b"XPENDING", b"jobs", b"all"]],
        [[b"xautoclaim", b"jobs", b"all", b"me", b"1000", b"0"]],
        [[b"TIME"]],
        [[b"SCRIPT", b"LOAD", b"return redis.call('XCLAIM', KEYS[1])"], [b"EVALSHA", b"0f", b"0"]],
    ],
    ids=lambda commands: commands[0][0].decode(),
)
def test_a_clock_that_cannot_be_set_is_not_read_after_a_wait(commands, instruments, server):
    sync = ClockSync(server.url, instruments.clock, server_clock=None)
    with instruments.clock.frozen():
        sync.prepare(commands)
        instruments.clock.advance(31)
        sync.prepare([[b"XADD", b"time", b"*", b"xclaim", b"1"]])
        with pytest.raises(ConfigError, match="the clock of the Redis server cannot be set"):
            sync.prepare(commands[-1:])


def test_a_wait_for_the_log_ends(instruments, resources, directory):
    _, client = start_storage(instruments, resources, directory)
    client.set("a", 1)
    assert client.waitaof(1, 0, 10_000) == [1, 0]


def test_a_command_that_the_checks_do_not_model_is_named(instruments, resources, directory, monkeypatch):
    _, client = start_storage(instruments, resources, directory)
    with contextlib.closing(Inbox()) as inbox:
        for name, value in inbox.environment.items():
            monkeypatch.setenv(name, value)
        client.function_list()
        client.hexpire("a", 1, "field")
        functions, fields = inbox.receive()
    assert (functions.topic, fields.topic) == (Topic.ADVICE, Topic.ADVICE)
    assert "load them in open()" in functions.text
    assert "HLEN" in fields.text
