"""Systems on Redis: what breaks their promises is found, and what keeps them is right."""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from fencepost.storage.redis_given import GivenServer

from fencepost.drivers import redis as sockets
from fencepost.engine.instance import Instance
from fencepost.errors import ConfigError
from fencepost.model.base import Call
from fencepost.program.resp import packed
from fencepost.reproducer.render import alone
from fencepost.runner import Check, Result, Runner
from fencepost.storage import redis_given, redis_server
from fencepost.storage.own_server import ServerClock
from fencepost.storage.redis import _hurried
from fencepost.storage.redis_server import Refused, Server
from fencepost.target.loader import Target, load

EXAMPLES = Path(__file__).parents[2] / "examples"
RIGHT, WRONG = (EXAMPLES / f"{name}.py" for name in ("redis_list", "redis_list_wrong"))
UNSEEN = """
import os, socket
STORAGE = "redis"
def open(url): return socket.create_connection(("127.0.0.1", int(url.split(":")[2].split("/")[0])))
def add(line):
    os.write(line.fileno(), b"INCR adds\\r\\n")
    return os.read(line.fileno(), 99)
def count(line):
    os.write(line.fileno(), b"INCRBY adds 0\\r\\n")
    return os.read(line.fileno(), 99)
"""
LENT = """
import redis
from fencepost import LeaseQueue
MODEL = LeaseQueue(acks=False)
def open(url): return redis.Redis.from_url(url)
def put(q, job): pass
def claim(q): pass
def lend(q): q.set("book", "ann", ex=60)
def lent(q): return q.exists("book")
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
FORGETFUL = """
import asyncio
STORAGE = "redis"
SHARED = False
class Client:
    async def ask(self, *words):
        self.reader._buffer.clear()  # what has come for a task that was cancelled
        words = [b"$%d\\r\\n%s\\r\\n" % (len(each), each) for each in words]
        self.writer.write(b"*%d\\r\\n" % len(words) + b"".join(words))
        return int((await self.reader.readline())[1:])
async def open(url):
    client = Client()
    client.reader, client.writer = await asyncio.open_connection("127.0.0.1", int(url.split(":")[2].split("/")[0]))
    return client
async def close(client): client.writer.close()
async def add(client): return await client.ask(b"INCR", b"adds")
async def count(client): return await client.ask(b"INCRBY", b"adds", b"0")
"""


def judged(folder: Path, text: str, *checks: tuple[str, str], effort: float = 1) -> list[Result]:
    (file := folder / "mine.py").write_text(text)
    with Runner(file) as runner:
        return [runner.run(Check(*check, seed=1, effort=effort)) for check in checks]


TECHNIQUES = ["interrupt", "kill", "server", "blocked"]


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    server = Server(tmp_path / "server")
    yield server
    server.die()


def shows(result: Result, server: Server) -> bool:
    """Whether the program of the failure, which brings its tools along, prints on another server what it says."""
    program = "\n".join(alone(result.program)).replace("6379", str(server.port))
    ran = subprocess.run([sys.executable, "-I", "-c", program], capture_output=True, text=True, check=False)  # noqa: S603
    server.con.ask(["FLUSHALL"])
    return (ran.stdout.split()[-1:], ran.stderr) == (re.findall(r"print\(.*\)  # (\d)", program)[-1:], "")


def test_a_job_that_is_lost_between_two_commands_is_found(tmp_path: Path, server: Server) -> None:
    for result in judged(tmp_path, WRONG.read_text(), *((name, "give_back") for name in [*TECHNIQUES, "interleave"])):
        assert result.verdict == "wrong"
        assert shows(result, server), result.program


def test_an_answer_that_comes_late_to_a_cancelled_task_is_not_that_of_the_next(tmp_path: Path, server: Server) -> None:
    (result,) = judged(tmp_path, FORGETFUL, ("cancel", "short"))
    assert any("await cancelled_unanswered(call, " in line for line in result.program), result
    assert shows(result, server), result.program


def test_a_client_that_nobody_sees_is_not_tried(tmp_path: Path) -> None:
    for result in judged(tmp_path, UNSEEN, *((name, part) for name in TECHNIQUES[1:] for part in ("add", "count"))):
        assert result.headline == "its client does not use the sockets of Python"
        assert result.did.keys() <= {"of", "situations"}
        assert result.unseen_drivers == ["this Redis client"]


def test_a_script_is_made_whole(tmp_path: Path) -> None:
    checks = [*((name, "give_back") for name in TECHNIQUES), ("interleave", "take"), ("crowd", "1")]
    results = judged(tmp_path, RIGHT.read_text(), *checks, effort=0.2)
    assert [result.headline for result in results if result.failed] == []
    assert all(result.did for result in results)


@pytest.mark.parametrize(
    ("command", "hurried"),
    [
        (["BRPOP", "a", "b", 5], ["BRPOP", "a", "b", 0.01]),
        (["BLMOVE", "a", "b", "LEFT", "LEFT", 5], ["BLMOVE", "a", "b", "LEFT", "LEFT", 0.01]),
        (["BLMPOP", 5, 1, "a", "LEFT"], ["BLMPOP", 0.01, 1, "a", "LEFT"]),
        (["XREADGROUP", "GROUP", "g", "c", "BLOCK", 5000, "STREAMS", "s", ">"], None),
        (["XREAD", "STREAMS", "s", "0"], ["XREAD", "STREAMS", "s", "0"]),
        (["BRPOP", "a", 0], ["BRPOP", "a", 0]),
    ],
)
def test_a_command_waits_for_a_moment_only(command: list[object], hurried: list[object] | None) -> None:
    hurried = hurried or [10 if word == 5000 else word for word in command]
    assert _hurried(packed(command)) == packed(hurried)


def test_each_command_of_a_pipeline_keeps_its_other_words():
    before = [["BRPOP", "jobs", 1], ["SET", "limit", 500], ["SET", "a", "x\r\nBLOCK"], ["BLPOP", "b", 5]]
    after = [["BRPOP", "jobs", 0.01], ["SET", "limit", 500], ["SET", "a", "x\r\nBLOCK"], ["BLPOP", "b", 0.01]]
    assert _hurried(b"".join(map(packed, before))) == b"".join(map(packed, after))


def test_a_large_value_is_sent_twice_if_its_answer_is_lost(tmp_path, server):
    """redis-py sends a value of more than 6,000 bytes in a piece of its own."""
    (result,) = judged(tmp_path, RETRIES, ("server", "put"), effort=0.2)
    assert "unanswered(call, 1)" in result.program, result
    assert shows(result, server), result.program


def test_what_was_answered_is_there_after_the_server_has_died(server: Server) -> None:
    server.con.ask(*(["RPUSH", "a", number] for number in range(1000)))
    server.die()
    server.start()
    assert server.con.ask(["LLEN", "a"]) == [1000]


def test_an_error_of_the_server_is_told(server: Server) -> None:
    server.con.ask(["SET", "a", "b"])
    with pytest.raises(Refused, match="WRONGTYPE"):
        server.con.ask(["LLEN", "a"])
    assert server.con.ask(["GET", "a"], ["GET", "b"]) == [b"b", None]


def test_the_server_of_others_is_left_as_it_was(
    tmp_path: Path, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FENCEPOST_DATABASE", f"redis://127.0.0.1:{server.port}")
    results = judged(tmp_path, WRONG.read_text(), ("kill", "give_back"), ("kill", "take"))
    assert [result.verdict for result in results] == ["wrong", "right"]
    assert server.con.ask(["INFO", "keyspace"]) == [b"# Keyspace\r\n"]
    server.con.ask(["SELECT", 3], ["SET", "a", "b"])
    with pytest.raises(ConfigError, match="it holds data"):
        judged(tmp_path, WRONG.read_text())
    assert server.con.ask(["GET", "a"]) == [b"b"]


def test_a_file_that_talks_to_another_server_is_told_so(tmp_path: Path, server: Server) -> None:
    with pytest.raises(ConfigError, match=f"refused a connection to Redis at 127.0.0.1:{server.port}"):
        judged(tmp_path, WRONG.read_text().replace("from_url(url", f"from_url('redis://127.0.0.1:{server.port}'"))
    assert server.con.ask(["INFO", "keyspace"]) == [b"# Keyspace\r\n"]


def test_a_server_that_cannot_be_used_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redis_server, "SETTINGS", ("--cluster-enabled", "yes", *redis_server.SETTINGS))
    server = Server(tmp_path)
    with pytest.raises(ConfigError, match="part of a cluster"):
        GivenServer(server.url)
    monkeypatch.setattr(redis_given, "OLDEST_VERSION", 99)
    with pytest.raises(ConfigError, match="older than Redis 99"):
        GivenServer(server.url)
    server.con.ask(["CONFIG", "SET", "requirepass", "secret"])
    with pytest.raises(ConfigError, match="NOAUTH"):
        GivenServer(server.url)
    server.die()


@pytest.fixture
def library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Target]:
    """A system on a server that no other test uses."""
    monkeypatch.setattr(sockets.Watch, "server", None)
    (tmp_path / "mine.py").write_text(LENT)
    yield (system := load(tmp_path / "mine.py"))
    system.storage.server.die()


def test_a_key_that_had_ended_is_there_again_at_an_earlier_moment(tmp_path: Path, library: Target) -> None:
    with Instance(library, tmp_path) as instance:
        instance.call(Call("lend"))
        before = instance.save()
        instance.clock.wait(100)
        assert instance.call(Call("lent")) == 0
        instance.load(before)
        assert instance.call(Call("lent")) == 1


def test_without_libfaketime_a_key_that_ends_cannot_be_judged(
    tmp_path: Path, library: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ServerClock, "begin", lambda *_: None)
    with Instance(library, tmp_path) as instance:
        instance.call(Call("lend"))
        instance.clock.wait(100)
        with pytest.raises(ConfigError, match="the clock of this server cannot be set"):
            instance.call(Call("lent"))


def test_a_killed_server_leaves_no_files_of_its_clock(tmp_path: Path) -> None:
    (killed := Server(tmp_path)).die()
    assert killed.clock.file
    assert [*Path("/dev/shm").glob(f"*faketime_*_{killed.process.pid}")] == []  # noqa: S108


def test_an_operation_without_a_command_does_not_make_the_client_look_unseen(tmp_path):
    """The commands with which Fencepost injects a fault reach the server, too."""
    text = """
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
    (result,) = judged(tmp_path, text, ("server", "nothing"))
    assert (result.unseen_drivers, "sockets of Python" in result.headline) == ([], False)
