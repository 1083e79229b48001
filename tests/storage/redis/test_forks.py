"""Forks that inherit a connection to Redis."""

import pytest

from fencepost.results import Reproduction
from fencepost.runner import Check
from tests.techniques.support import assert_passed, check_source

AT_THE_SAME_TIME = Check("forks", "at the same time", seed=1, effort=0.2)

CONNECTS_WHEN_FIRST_USED = """
import contextlib, multiprocessing, socket
STORAGE = "redis"
FORKS = True
class Client:
    def __init__(self, port):
        self.port, self.socket, self.lock = port, None, contextlib.nullcontext()
    def add(self, amount):
        with self.lock:
            self.socket = self.socket or socket.create_connection(("127.0.0.1", self.port))
            self.socket.sendall(b"*3\\r\\n$6\\r\\nINCRBY\\r\\n$1\\r\\nn\\r\\n$1\\r\\n%d\\r\\n" % amount)
            return int(self.socket.recv(99)[1:])
def open(url): return Client(int(url.split(":")[2].split("/")[0]))
def add(client): return client.add(1)
def count(client): return client.add(0)
"""
TAKES_TURNS = CONNECTS_WHEN_FIRST_USED.replace("contextlib.nullcontext()", "multiprocessing.Lock()")
RECONNECTS = CONNECTS_WHEN_FIRST_USED + "def forked(client): client.socket = None\n"
USES_POOL = """
import redis
FORKS = True
def open(url): return redis.Redis.from_url(url)
def add(client): return client.incr("n")
def count(client): return client.incr("n", 0)
"""


def test_forks_that_share_a_connection_are_found(tmp_path):
    result = check_source(tmp_path, CONNECTS_WHEN_FIRST_USED, AT_THE_SAME_TIME)
    assert result.message.endswith("because forks share one connection")
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.parametrize("source", [TAKES_TURNS, RECONNECTS, USES_POOL], ids=["lock", "forked", "pool"])
def test_forks_that_take_turns_or_reconnect_pass(source, tmp_path):
    assert_passed(check_source(tmp_path, source, AT_THE_SAME_TIME))
