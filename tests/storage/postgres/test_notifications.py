"""A wait for notifications that times out moves the frozen clock."""

import asyncio
import time

import psycopg
import pytest

from fencepost.storage.time.clock import START
from fencepost.storage.time.running_calls import Peers

pytestmark = pytest.mark.slow

TIMEOUT_S = 0.01


def listen(url):
    with psycopg.connect(url) as connection:
        return list(connection.notifies(timeout=TIMEOUT_S))


async def listen_in_a_task(url):
    async with await psycopg.AsyncConnection.connect(url) as connection:
        return [each async for each in connection.notifies(timeout=TIMEOUT_S)]


@pytest.mark.parametrize("call", [listen, lambda url: asyncio.run(listen_in_a_task(url))])
def test_the_wait_lasts_a_little_longer_than_its_timeout(call, url, instruments, monkeypatch):
    monkeypatch.setattr("fencepost.storage.time.clock.helpers", lambda: Peers.NONE)  # pytest may have threads
    with instruments.clock.frozen(), instruments.clock.skipping_sleeps(0):
        assert call(url) == []
        assert TIMEOUT_S < time.time() - START < TIMEOUT_S + 0.001
