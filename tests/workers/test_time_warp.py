"""The clocks of workers jump while they only wait; and no right worker is called wrong for that."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from fencepost.runner import Check, Runner
from fencepost.workers.time_warp import LOOK_S, Waits

WAITER = """
import asyncio, os, pickle, queue, select, signal, socket, subprocess, sys, threading, time
from contextlib import suppress
from fencepost.workers.time_warp import Waits, follow
follow(waits := Waits("."))
def line(port):
    return socket.create_connection(("127.0.0.1", port), timeout=SECONDS)
async def read(port):
    reader, _writer = await asyncio.open_connection("127.0.0.1", port)
    await asyncio.wait_for(reader.read(), SECONDS)
def beside(function, *arguments):
    (thread := threading.Thread(target=function, args=arguments, daemon=True)).start()
    return thread
def in_a_copy(function, *arguments):
    if not os.fork():
        function(*arguments)
        os._exit(0)
class Holder:
    now, sleep = pickle.loads(pickle.dumps(time.monotonic)), time.sleep
SECONDS, REDIS, STRANGER = {seconds}, {redis}, {stranger}
began = time.monotonic(), time.perf_counter_ns()
with suppress(TimeoutError, queue.Empty):
    {way}
print(time.monotonic() - began[0], (time.perf_counter_ns() - began[1]) / 1e9)
"""
KNOWN = [
    "time.sleep(SECONDS)",
    "Holder().now(); Holder().sleep(SECONDS)",
    "threading.Event().wait(SECONDS)",
    "queue.Queue().get(timeout=SECONDS)",
    "beside(time.sleep, SECONDS).join()",
    "asyncio.run(asyncio.sleep(SECONDS))",
    "asyncio.run(read(REDIS))",
    "line(REDIS).recv(1)",
    "line(REDIS).recv_into(bytearray(1))",
    "in_a_copy(time.sleep, SECONDS + 1); time.sleep(SECONDS)",
]
NOT_KNOWN = [
    "select.select([], [], [], SECONDS)",
    "line(STRANGER).recv(1)",
    "asyncio.run(read(STRANGER))",
    "beside(select.select, [], [], []); time.sleep(SECONDS)",
    "child = subprocess.Popen(['cat'], stdin=subprocess.PIPE); time.sleep(SECONDS)",
    "signal.alarm(999); time.sleep(SECONDS)",
    "sys.modules['gevent'] = sys; time.sleep(SECONDS)",
]


@pytest.fixture
def ports() -> Iterator[tuple[int, int]]:
    """Of two servers that never answer."""
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        yield one.getsockname()[1], other.getsockname()[1]


def waited(folder: Path, way: str, seconds: float, ports: tuple[int, int], *servers: int) -> tuple[float, float]:
    """Let a process wait in this way. How long that was by its own clocks, and how much of it was skipped."""
    waits, text = Waits(str(folder)), WAITER.format(way=way, seconds=seconds, redis=ports[0], stranger=ports[1])
    names = os.environ | {"REDIS_URL": f"redis://127.0.0.1:{ports[0]}/0"}
    with subprocess.Popen([sys.executable, "-c", text], cwd=folder, env=names, stdout=subprocess.PIPE) as process:  # noqa: S603
        while process.returncode is None:
            waits.jump([process.pid], servers)
            with suppress(subprocess.TimeoutExpired):
                process.wait(LOOK_S)
        return min(map(float, process.communicate()[0].split())), waits.ends[0] / 1e9


@pytest.mark.parametrize("way", KNOWN)
def test_a_wait_is_skipped_and_ends_when_its_time_has_come(way: str, ports: tuple[int, int], tmp_path: Path) -> None:
    seconds, skipped = waited(tmp_path, way, 3, ports)
    assert seconds >= 3
    assert 0 < skipped < 3.2


@pytest.mark.parametrize("way", NOT_KNOWN)
def test_no_time_is_skipped_for_other_waits(way: str, ports: tuple[int, int], tmp_path: Path) -> None:
    seconds, skipped = waited(tmp_path, way, 0.3, ports)
    assert (seconds >= 0.3, skipped) == (True, 0)


def test_no_time_is_skipped_while_the_server_works(ports: tuple[int, int], tmp_path: Path) -> None:
    assert waited(tmp_path, "line(REDIS).recv(1)", 0.3, ports, os.getpid())[1] == 0  # we work whenever we look


def test_the_clock_never_jumps_over_the_end_of_a_wait(tmp_path: Path) -> None:
    waits, reader = Waits(str(tmp_path)), partial(subprocess.Popen, "cat", stdin=subprocess.PIPE)
    with reader() as one, reader() as other:
        waits.really_ns = lambda: 0
        waits.ends[one.pid], waits.ends[other.pid] = 5, 3
        assert waits.jump([one.pid, other.pid], ()) == 3
        waits.ends[other.pid] = 9
        assert waits.jump([one.pid, other.pid], ()) == 0, "the first one may have woken up"


RESCUER = """
import os, select, time, psutil, redis
from fencepost import did

def opened(): return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
def put(job): opened().rpush("jobs", job)
def worker():
    q, mine = opened(), f"of {{os.getpid()}}"
    while True:
        while job := q.lmove("jobs", mine):
            did(job)
            q.rpop(mine)
        {pause}
        for key in q.keys("of *"):  # it looks for lost jobs only now
            psutil.pid_exists(int(key[3:])) or q.lmove(key, "jobs")
"""


@pytest.mark.parametrize(
    ("pause", "verdict"),
    [
        ("for _ in range(600): time.sleep(0.01)", "right"),
        ("until = time.time() + 6\n        while time.time() < until: time.sleep(0.05)", "right"),
        ("for _ in range(2): q.blpop('nothing', timeout=3)", "right"),
        ("for _ in range(55): q.blpop('nothing', timeout=0.1)", "right"),
        ("select.select([], [], [], 6)", "right"),
        ("while time.monotonic() < time.clock_gettime(time.CLOCK_MONOTONIC) + 1: time.sleep(0.1)", "right"),
        ("time.sleep(600)", "wrong"),
    ],
    ids=["counts", "time of day", "the server's timer", "many of these", "not known", "after a jump", "too late"],
)
def test_a_worker_may_look_for_lost_jobs_every_few_seconds(pause: str, verdict: str, tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(RESCUER.format(pause=pause))
    with Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("stopped", "the start of job a #1"))
    assert (result.verdict, result.did) == (verdict, {"workers disturbed": 1}), result
