"""Real time does not count in the temporary Redis server, however long the server or a client is kept from running."""

import asyncio
import contextlib
import os
import signal
import threading
import time

import pytest
import redis
import redis.asyncio

from fencepost.drivers.resp import encode_commands
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.redis import interceptor
from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.redis.responses import DELIVERY_MS, pause
from fencepost.storage.time.clock import START
from tests.storage.redis.support import connect, start_storage

STALL_S = 0.2
LEASE_MS = 100  # shorter than a stall
PATIENCE_S = 30  # only a test that fails waits this long
SET_IN_SCRIPT = "return redis.call('SET', 'lease', 1, 'PX', ARGV[1])"


class Setup:
    """A storage, with a frozen clock and an intercepted client that has connected."""

    def __init__(self, resources, directory):
        instruments = Instruments()
        resources.enter_context(instruments.clock.installed())
        self.clock = instruments.clock
        self.directory = directory
        self.storage, _ = start_storage(instruments, resources, directory)
        self.url = self.storage.address(directory)
        self.client = resources.enter_context(redis.Redis.from_url(self.url, socket_timeout=PATIENCE_S))
        self.client.get("lease")

    @contextlib.contextmanager
    def stalled_server(self, seconds=STALL_S):
        """Stop the server for a while from the start of the context."""
        pid = self.storage._server.process.pid
        os.kill(pid, signal.SIGSTOP)
        waker = threading.Timer(seconds, os.kill, (pid, signal.SIGCONT))
        waker.start()
        try:
            yield
        finally:
            waker.join()

    def assert_lease_is_exact(self):
        """Check that the lease, which began at ``START``, ends after exactly ``LEASE_MS``."""
        self.clock.move_to(START + (LEASE_MS - 1) / 1000)
        assert self.client.exists("lease")
        self.clock.advance(0.002)
        assert not self.client.exists("lease")


@pytest.fixture
def setup(resources, tmp_path):
    return Setup(resources, tmp_path / "storage")


def pipeline(setup):
    return setup.client.pipeline(transaction=False)


async def set_with_asyncio(url):
    async with redis.asyncio.Redis.from_url(url) as client:
        await client.set("lease", 1, px=LEASE_MS)


WRITERS = {
    "command": lambda setup: setup.client.set("lease", 1, px=LEASE_MS),
    "transaction": lambda setup: setup.client.pipeline().set("lease", 1).pexpire("lease", LEASE_MS).execute(),
    "script": lambda setup: setup.client.eval(SET_IN_SCRIPT, 0, LEASE_MS),
    "after TIME": lambda setup: pipeline(setup).time().set("lease", 1, px=LEASE_MS).execute(),
    "after BLPOP": lambda setup: pipeline(setup).blpop("a", 1).blpop("b", 1).set("lease", 1, px=LEASE_MS).execute(),
    "after WAIT": lambda setup: pipeline(setup).wait(1, 50).set("lease", 1, px=LEASE_MS).execute(),
    "asyncio": lambda setup: asyncio.run(set_with_asyncio(setup.url)),
}


@pytest.mark.parametrize("write", WRITERS.values(), ids=WRITERS)
def test_a_stall_of_the_server_does_not_lengthen_a_lease(write, setup):
    with setup.stalled_server():
        write(setup)
    setup.assert_lease_is_exact()


def test_a_stall_of_the_client_before_it_sends_does_not_lengthen_a_lease(setup, monkeypatch):
    send = interceptor.send_unintercepted

    def send_late(connection, data):
        pause(STALL_S)
        send(connection, data)

    with monkeypatch.context() as patch:
        patch.setattr(interceptor, "send_unintercepted", send_late)
        setup.client.set("lease", 1, px=LEASE_MS)
    setup.assert_lease_is_exact()


def test_a_command_whose_client_has_left_is_executed_before_a_wait(setup):
    with setup.stalled_server():
        with connect(setup.storage, setup.directory) as connection:
            connection.sendall(encode_commands(["SET", "lease", 1, "PX", LEASE_MS]))
        setup.assert_lease_is_exact()


READERS = {
    "command": lambda setup: setup.client.get("lease"),
    "blocking command": lambda setup: setup.client.blpop("empty", 1),
    "snapshot": lambda setup: setup.storage.snapshot(setup.directory),
}


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
def test_a_stall_of_the_server_does_not_end_a_lease(read, setup):
    setup.client.set("lease", 1, px=LEASE_MS)
    with setup.stalled_server():
        read(setup)
    pause(STALL_S)  # the server removes expired keys in the background
    setup.assert_lease_is_exact()


def test_a_stall_does_not_end_a_restored_lease(setup):
    setup.client.set("lease", 1, px=LEASE_MS)
    snapshot = setup.storage.snapshot(setup.directory)
    with setup.stalled_server():
        setup.storage.restore(setup.directory, snapshot)
    setup.assert_lease_is_exact()


def test_a_slow_restart_does_not_end_a_lease(setup):
    setup.client.set("lease", 1, px=LEASE_MS)
    setup.storage.crash()
    pause(STALL_S)
    setup.assert_lease_is_exact()


def test_a_stall_does_not_change_the_id_of_a_stream_entry(setup):
    with setup.stalled_server():
        assert setup.client.xadd("jobs", {"a": 1}) == b"%d-0" % (START * 1000)


def test_the_timeout_of_a_blocking_command_passes_after_a_long_stall(setup):
    with setup.stalled_server(DELIVERY_MS / 1000 + STALL_S), setup.clock.skipping_sleeps(longest_s=0):
        assert setup.client.blpop("empty", 4) is None
    assert round(time.time() - START, 6) == 4.0011  # a wait lasts a little longer than its timeout


def test_a_lease_does_not_end_while_a_command_waits_without_a_timeout(setup):
    setup.client.set("lease", 1, px=LEASE_MS)
    with connect(setup.storage, setup.directory) as connection:
        connection.sendall(encode_commands(["BLPOP", "jobs", 0]))
        pause(STALL_S)
        setup.client.rpush("jobs", "first")
        assert b"first" in connection.recv(99)
    setup.assert_lease_is_exact()


def test_the_clock_stops_after_calls_whose_clocks_ran(setup):
    setup.client.set("lease", 1, px=3_600_000)
    if (pid := os.fork()) == 0:
        try:
            setup.clock.run_since(setup.clock.real_ns())
            setup.client.get("lease")
        finally:
            os._exit(0)
    os.waitpid(pid, 0)
    setup.storage.wait_until_idle(setup.directory)
    pause(STALL_S)
    with AdminConnection(setup.storage._server.url) as admin:
        assert admin.execute("PTTL", "lease") == 3_600_000
