"""The timeout of a blocking command passes if a call waits for it, also in a race."""

import asyncio
import time

import pytest
import redis.asyncio

from fencepost.gate.runner import Check, Status
from fencepost.storage.resources import Resources
from fencepost.storage.time.clock import START
from tests.check_files import run_check, write_check_file
from tests.storage.redis.support import start_storage

pytestmark = pytest.mark.slow

MEASURES_ITS_WAIT = """
import time, redis
def open(url): return redis.Redis.from_url(url)
def put(client): client.rpush("places", 1)
def take(client):
    began = {clock}
    return "taken" if client.blpop("places", timeout=5) else ({clock} - began > 4, {clock} - began > 5)
"""
MEASURES_ITS_WAIT_IN_A_TASK = (
    MEASURES_ITS_WAIT.replace("time, redis", "asyncio, time, redis.asyncio")
    .replace("def ", "async def ")
    .replace("redis.Redis", "redis.asyncio.Redis")
    .replace("client.rpush", "await client.rpush")
    .replace("client.blpop", "await client.blpop")
    + "async def close(client): await client.aclose()\n"
)
WAITS_BRIEFLY_UNDER_A_LEASE = """
import redis
def open(url): return redis.Redis.from_url(url)
def listen(client): return client.blpop("news", timeout=60)
def work(client):
    client.set("lease", 1, ex=10)
    client.blpop("jobs", timeout=1)
    return client.exists("lease")
"""


def test_only_a_wait_of_the_call_moves_the_clock(instruments, tmp_path):
    async def call(url):
        async with redis.asyncio.Redis.from_url(url) as client:
            has_listened = asyncio.Event()
            listener = asyncio.create_task(client.xread({"commands": "0-0"}, block=60_000))
            listener.add_done_callback(lambda _: has_listened.set())
            await has_listened.wait()
            assert time.time() - START < 1
            await client.blpop("jobs", timeout=5)
            assert 5 < time.time() - START < 6

    with Resources() as resources:
        storage, _ = start_storage(instruments, resources, tmp_path / "storage")
        with instruments.clock.skipping_sleeps(0):
            asyncio.run(call(storage.address(tmp_path / "storage")))


@pytest.mark.parametrize(
    ("source", "clock", "technique", "part"),
    [
        (MEASURES_ITS_WAIT, "time.time()", "interleave", "take"),
        (MEASURES_ITS_WAIT, "time.monotonic()", "interleave", "take"),
        (MEASURES_ITS_WAIT, "time.time()", "crowd", "2"),
        (MEASURES_ITS_WAIT_IN_A_TASK, "asyncio.get_running_loop().time()", "interleave", "take"),
        (MEASURES_ITS_WAIT_IN_A_TASK, "time.time()", "cancel", "take"),
    ],
    ids=["race", "monotonic", "crowd", "loop", "cancel"],
)
def test_a_call_that_has_timed_out_finds_that_its_timeout_has_passed(source, clock, technique, part, tmp_path):
    result = run_check(write_check_file(tmp_path, source.format(clock=clock)), Check(technique, part, seed=1))
    assert (result.status, result.message) == (Status.PASSED, "")


def test_a_long_timeout_does_not_pass_within_a_short_one(tmp_path):
    result = run_check(write_check_file(tmp_path, WAITS_BRIEFLY_UNDER_A_LEASE), Check("interleave", "work", seed=1))
    assert (result.status, result.message) == (Status.PASSED, "")
