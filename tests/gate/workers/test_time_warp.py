"""The clocks of workers jump while they only wait, and no correct worker fails because of that."""

import contextlib
import os
import selectors
import socket
import subprocess
import sys
import threading
import time
from typing import NamedTuple

import pytest

from fencepost.gate.workers.time_warp import FAST_POLL_S, TimeWarp
from fencepost.gate.workers.warped_waits import follow_time_warp

WAITING_PROCESS = """
import asyncio, os, pathlib, pickle, queue, select, signal, socket, subprocess, sys, threading, time
from contextlib import suppress
from fencepost.postgres_proxy.address import ServerAddress
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.base.patching.attributes import hold_until_exit
from fencepost.gate.workers.time_warp import TimeWarp
from fencepost.gate.workers.warped_waits import follow_time_warp

SECONDS = {seconds}
REDIS = {redis_port}
OTHER_SERVER = {other_port}
hold_until_exit(follow_time_warp(TimeWarp(pathlib.Path())))

def connect(port):
    return socket.create_connection(("127.0.0.1", port), timeout=SECONDS)

async def read(port):
    reader, _writer = await asyncio.open_connection("127.0.0.1", port)
    await asyncio.wait_for(reader.read(), SECONDS)

def connect_to_proxy():
    return connect(PostgresProxy(ServerAddress("127.0.0.1", OTHER_SERVER), tcp=True).address.port)

def in_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread

def in_fork(function, *arguments):
    if os.fork() == 0:
        function(*arguments)
        os._exit(0)

class Holder:
    now = pickle.loads(pickle.dumps(time.monotonic))
    sleep = time.sleep

started = time.monotonic()
started_ns = time.perf_counter_ns()
with suppress(TimeoutError, queue.Empty):
    {wait}
print(min(time.monotonic() - started, (time.perf_counter_ns() - started_ns) / 1e9))
"""
WARPED_WAITS = [
    "time.sleep(SECONDS)",
    "Holder().now(); Holder().sleep(SECONDS)",
    "threading.Event().wait(SECONDS)",
    "queue.Queue().get(timeout=SECONDS)",
    "in_thread(time.sleep, SECONDS).join()",
    "asyncio.run(asyncio.sleep(SECONDS))",
    "asyncio.run(read(REDIS))",
    "connect(REDIS).recv(1)",
    "connect(REDIS).recv_into(bytearray(1))",
    "client = connect_to_proxy(); time.sleep(SECONDS)",
    "in_fork(time.sleep, SECONDS + 1); time.sleep(SECONDS)",
]
OTHER_WAITS = [
    "select.select([], [], [], SECONDS)",
    "connect(OTHER_SERVER).recv(1)",
    "asyncio.run(read(OTHER_SERVER))",
    "in_thread(select.select, [], [], []); time.sleep(SECONDS)",
    "child = subprocess.Popen(['cat'], stdin=subprocess.PIPE); time.sleep(SECONDS)",
    "signal.alarm(999); time.sleep(SECONDS)",
    "sys.modules['gevent'] = sys; time.sleep(SECONDS)",
]


class Timing(NamedTuple):
    waited_s: float  # by the clocks of the waiting process
    skipped_s: float


@pytest.fixture
def time_a_wait(tmp_path):
    """A function that lets a process wait under a time warp. It can connect to two servers that never respond."""

    def time_a_wait(wait, seconds, server_pids=()):
        redis_port = redis.getsockname()[1]
        other_port = other_server.getsockname()[1]
        source = WAITING_PROCESS.format(wait=wait, seconds=seconds, redis_port=redis_port, other_port=other_port)
        environment = os.environ | {"REDIS_URL": f"redis://127.0.0.1:{redis_port}/0"}
        warp = TimeWarp(tmp_path)
        command = [sys.executable, "-c", source]
        with subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE) as process:  # noqa: S603
            while process.returncode is None:
                warp.jump([process.pid], server_pids)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(FAST_POLL_S)
            output, _ = process.communicate()
        return Timing(float(output), warp.skipped_s)

    with socket.create_server(("127.0.0.1", 0)) as redis, socket.create_server(("127.0.0.1", 0)) as other_server:
        yield time_a_wait


@pytest.mark.slow
@pytest.mark.parametrize("wait", WARPED_WAITS)
def test_a_wait_is_skipped_but_does_not_end_early(wait, time_a_wait):
    timing = time_a_wait(wait, 3)
    assert timing.waited_s >= 3
    assert 0 < timing.skipped_s < 3.2


@pytest.mark.slow
@pytest.mark.parametrize("wait", OTHER_WAITS)
def test_no_time_is_skipped_during_other_waits(wait, time_a_wait):
    timing = time_a_wait(wait, 0.3)
    assert timing.waited_s >= 0.3
    assert timing.skipped_s == 0


@pytest.mark.slow
def test_no_time_is_skipped_while_the_server_is_busy(time_a_wait):
    busy_server = os.getpid()  # this process is running whenever it reads its own state
    assert time_a_wait("connect(REDIS).recv(1)", 0.3, [busy_server]).skipped_s == 0


def test_the_clock_never_jumps_past_the_end_of_a_wait(tmp_path):
    warp = TimeWarp(tmp_path, real_clock_ns=lambda: 0)
    with (
        subprocess.Popen("cat", stdin=subprocess.PIPE) as first,  # noqa: S607
        subprocess.Popen("cat", stdin=subprocess.PIPE) as second,  # noqa: S607
    ):
        warp.announce_wait(first.pid, end_ns=5)
        warp.announce_wait(second.pid, end_ns=3)
        assert warp.jump([first.pid, second.pid], ()) == 3
        warp.announce_wait(second.pid, end_ns=9)
        assert warp.jump([first.pid, second.pid], ()) == 0, "the first one may have woken up"


def test_the_patches_are_undone_at_the_end_of_the_context(tmp_path):
    def patchable():
        return [
            time.monotonic,
            time.perf_counter_ns,
            time.sleep,
            threading._time,
            threading._allocate_lock,
            threading.Thread.join,
            threading.Thread.run,
            selectors.DefaultSelector.select,
            socket.socket.recv,
        ]

    originals = patchable()
    with follow_time_warp(TimeWarp(tmp_path)):
        assert all(now is not original for now, original in zip(patchable(), originals, strict=True))
    assert patchable() == originals
