"""Forks that inherit a connection to Redis."""

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner
from tests.check_files import write_check_file
from tests.gate.techniques.support import assert_passed, check_source, replace_once

AT_THE_SAME_TIME = Check("forks", "at the same time", seed=1, effort=0.2)

CONNECT = """
import socket
from urllib.parse import urlsplit
def _connect(url):
    server = socket.create_connection(("127.0.0.1", urlsplit(url).port))
    if password := urlsplit(url).password:
        server.sendall(b"AUTH %s\\r\\n" % password.encode())
        server.recv(99)
    return server
"""
CONNECTS_WHEN_FIRST_USED = (
    CONNECT
    + """
import contextlib, multiprocessing
STORAGE = "redis"
FORKS = True
class Client:
    def __init__(self, url):
        self.url, self.socket, self.lock = url, None, contextlib.nullcontext()
    def add(self, amount):
        with self.lock:
            self.socket = self.socket or _connect(self.url)
            self.socket.sendall(b"*3\\r\\n$6\\r\\nINCRBY\\r\\n$1\\r\\nn\\r\\n$1\\r\\n%d\\r\\n" % amount)
            return int(self.socket.recv(99)[1:])
def open(url): return Client(url)
def add(client): return client.add(1)
def count(client): return client.add(0)
"""
)
TAKES_TURNS = CONNECTS_WHEN_FIRST_USED.replace("contextlib.nullcontext()", "multiprocessing.Lock()")
RECONNECTS = CONNECTS_WHEN_FIRST_USED + "def forked(client): client.socket = None\n"
USES_POOL = """
import redis
FORKS = True
def open(url): return redis.Redis.from_url(url)
def add(client): return client.incr("n")
def count(client): return client.incr("n", 0)
"""
LOCKS_WITH_A_LIST = (
    CONNECT
    + """
import os
STORAGE = "redis"
FORKS = THREADS = True
class Counter:
    def __init__(self, url):
        self.url, self.owner = url, None
        self.ask("EVAL", "if redis.call('SETNX', 'n', 0) == 1 then redis.call('RPUSH', 'turn', 1) end", "0")
    def ask(self, *words):
        with _connect(self.url) as server:
            server.sendall((f"*{len(words)}\\r\\n" + "".join(f"${len(w)}\\r\\n{w}\\r\\n" for w in words)).encode())
            return server.recv(99).split()[-1]
    def add(self):
        if self.ask("BLPOP", "turn", "10") != b"1":
            raise RuntimeError("no turn")
        self.owner = os.getpid()
        number = int(self.ask("GET", "n")) + 1
        self.ask("SET", "n", str(number))
        self.close()
        return number
    def close(self):
        if self.owner == os.getpid():
            self.owner = None
            self.ask("RPUSH", "turn", "1")
def open(url): return Counter(url)
def add(counter): return counter.add()
def count(counter): return int(counter.ask("GET", "n"))
"""
)


@pytest.mark.slow
def test_forks_that_share_a_connection_are_found(tmp_path):
    result = check_source(tmp_path, CONNECTS_WHEN_FIRST_USED, AT_THE_SAME_TIME)
    assert result.message.endswith("because forks share one connection")
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
@pytest.mark.parametrize("source", [TAKES_TURNS, RECONNECTS, USES_POOL], ids=["lock", "forked", "pool"])
def test_forks_that_take_turns_or_reconnect_pass(source, tmp_path):
    assert_passed(check_source(tmp_path, source, AT_THE_SAME_TIME))


@pytest.mark.slow
def test_a_fork_that_waits_in_a_blocking_command_passes(tmp_path):
    with Runner(write_check_file(tmp_path, LOCKS_WITH_A_LIST)) as runner:
        for part in ("at the same time", "in the middle", "exit in the middle"):
            assert_passed(runner.run(Check("forks", part, seed=1, effort=0.2)))


@pytest.mark.slow
def test_a_fork_that_releases_the_lock_of_its_parent_is_found(tmp_path):
    source = replace_once(LOCKS_WITH_A_LIST, "self.owner == os.getpid()", "self.owner")
    result = check_source(tmp_path, source, Check("forks", "exit in the middle", seed=1, effort=0.2))
    assert result.message == "add() is not safe if a forked child closes the handle in the middle of it"
    assert result.finding.reproduction is Reproduction.CONFIRMED
