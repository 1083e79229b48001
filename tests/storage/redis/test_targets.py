"""Targets on Redis: the faulty ones fail with a reproducer that works, and the correct ones pass."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, RunSettings, Status
from fencepost.storage.redis.storage import REPRODUCER_PORT

EXAMPLES = Path(__file__).parents[3] / "examples"
ATOMIC_LIST = (EXAMPLES / "redis_list.py").read_text()
NON_ATOMIC_LIST = (EXAMPLES / "redis_list_wrong.py").read_text()
TECHNIQUES = ["interrupt", "kill", "server", "blocked"]
EMPTY_KEYSPACE = b"# Keyspace\r\n"

BYPASSES_SOCKETS = """
import os, socket
from urllib.parse import urlsplit
STORAGE = "redis"
def open(url):
    sock = socket.create_connection(("127.0.0.1", urlsplit(url).port))
    os.write(sock.fileno(), b"AUTH %s\\r\\n" % urlsplit(url).password.encode())
    os.read(sock.fileno(), 99)
    return sock
def add(sock):
    os.write(sock.fileno(), b"INCR adds\\r\\n")
    return os.read(sock.fileno(), 99)
def count(sock):
    os.write(sock.fileno(), b"INCRBY adds 0\\r\\n")
    return os.read(sock.fileno(), 99)
"""
RETRIES = """
import redis
def open(url): return redis.Redis.from_url(url)
def put(q):
    try:
        q.rpush("jobs", "x" * 10_000)
    except redis.ConnectionError:
        q.rpush("jobs", "x" * 10_000)
def left(q): return q.llen("jobs")
"""
DROPS_BUFFERED_RESULTS = """
import asyncio
from urllib.parse import urlsplit
STORAGE = "redis"
SHARED = False
class Client:
    async def ask(self, *words):
        self.reader._buffer.clear()  # whatever has arrived for a task that was cancelled
        words = [b"$%d\\r\\n%s\\r\\n" % (len(word), word) for word in words]
        self.writer.write(b"*%d\\r\\n" % len(words) + b"".join(words))
        return int((await self.reader.readline())[1:])
async def open(url):
    client = Client()
    url = urlsplit(url)
    client.reader, client.writer = await asyncio.open_connection(url.hostname, url.port)
    if url.password:
        client.writer.write(b"AUTH %s\\r\\n" % url.password.encode())
        await client.reader.readline()
    return client
async def close(client): client.writer.close()
async def add(client): return await client.ask(b"INCR", b"adds")
async def count(client): return await client.ask(b"INCRBY", b"adds", b"0")
"""
SENDS_NOTHING = """
import redis
from fencepost import Call, Model
class Idle(Model):
    empty = 0
    def actions(self, state): return [Call("nothing")]
    def nothing(self, state): return state, None
MODEL, _observers = Idle(), []
def open(url): return url
def nothing(url): pass
def observe(url):
    _observers.append(redis.Redis.from_url(url))
    return _observers[-1].dbsize()
"""


def run_checks(directory, source, checks, *, effort=1, database=""):
    """Run the checks, given as (technique, part), on a check file with this source."""
    file = directory / "mine.py"
    file.write_text(source)
    with Runner(file, RunSettings(database=database)) as runner:
        return [runner.run(Check(technique, part, seed=1, effort=effort)) for technique, part in checks]


def assert_reproduces(result, server):
    """Run the standalone reproducer on another server. It must print what its comments predict."""
    source = "\n".join(standalone(result.reproducer)).replace(str(REPRODUCER_PORT), str(server.url.port))
    process = subprocess.run([sys.executable, "-I", "-c", source], capture_output=True, text=True, check=False)  # noqa: S603 - our own program
    server.flush()
    predictions = re.findall(r"print\(.*\)  # (\d)", source)
    assert process.stderr == ""
    assert re.findall(r"(?:returned|actual:) +(\d)$", process.stdout, re.MULTILINE) == predictions, result.reproducer
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_a_job_that_is_lost_between_two_commands_is_found(tmp_path, server):
    checks = [(technique, "give_back") for technique in [*TECHNIQUES, "interleave"]]
    for result in run_checks(tmp_path, NON_ATOMIC_LIST, checks):
        assert result.status is Status.FAILED
        assert_reproduces(result, server)


@pytest.mark.slow
def test_a_script_is_atomic(tmp_path):
    checks = [(technique, "give_back") for technique in TECHNIQUES]
    checks += [("interleave", "take"), ("crowd", "1")]
    for result in run_checks(tmp_path, ATOMIC_LIST, checks, effort=0.2):
        assert not result.failed, result.message
        assert result.stats


@pytest.mark.slow
def test_a_late_result_of_a_cancelled_task_that_the_next_call_receives_is_found(tmp_path, server):
    (result,) = run_checks(tmp_path, DROPS_BUFFERED_RESULTS, [("cancel", "short")])
    assert any("await cancelled_unanswered(call_" in line for line in result.reproducer), result
    assert_reproduces(result, server)


def test_a_large_value_that_is_sent_again_after_a_lost_result_is_found(tmp_path, server):
    """redis-py sends a value of more than 6,000 bytes in a piece of its own."""
    (result,) = run_checks(tmp_path, RETRIES, [("server", "put")], effort=0.2)
    assert "unanswered(call_put, 1)" in map(str.strip, result.reproducer), result
    assert_reproduces(result, server)


@pytest.mark.slow
def test_a_client_that_bypasses_pythons_sockets_is_skipped(tmp_path):
    checks = [(technique, part) for technique in ("kill", "server", "blocked") for part in ("add", "count")]
    for result in run_checks(tmp_path, BYPASSES_SOCKETS, checks):
        assert result.message == "cannot inject faults: the Redis client bypasses Python's sockets"
        assert result.stats.by_key().keys() <= {"of", "situations"}
        assert result.unseen_drivers == ["this Redis client"]


@pytest.mark.slow
def test_an_operation_without_a_command_does_not_make_the_client_look_unseen(tmp_path):
    """The commands with which Fencepost injects a fault reach the server, too."""
    (result,) = run_checks(tmp_path, SENDS_NOTHING, [("server", "nothing")])
    assert result.unseen_drivers == []
    assert "Python's sockets" not in result.message


@pytest.mark.slow
@pytest.mark.essential
def test_the_users_server_is_left_empty(tmp_path, server):
    checks = [("kill", "give_back"), ("kill", "take")]
    faulty, correct = run_checks(tmp_path, NON_ATOMIC_LIST, checks, database=server.url.text)
    assert faulty.status is Status.FAILED
    assert correct.status.found_nothing
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE


@pytest.mark.slow
@pytest.mark.essential
def test_the_users_server_is_refused_if_it_holds_data(tmp_path, server):
    server.admin.pipeline(["SELECT", 3], ["SET", "a", "b"])
    with pytest.raises(ConfigError, match="the server is not empty; use an empty one"):
        run_checks(tmp_path, NON_ATOMIC_LIST, [], database=server.url.text)
    assert server.admin.execute("GET", "a") == b"b"


@pytest.mark.slow
@pytest.mark.essential
def test_a_check_file_that_connects_to_another_server_is_refused(tmp_path, server):
    source = NON_ATOMIC_LIST.replace("from_url(url", f"from_url('redis://{server.url.endpoint}'")
    with pytest.raises(ConfigError, match=f"refused a connection to Redis at {server.url.endpoint}"):
        run_checks(tmp_path, source, [])
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE
