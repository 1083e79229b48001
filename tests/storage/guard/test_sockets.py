"""Connections through Python's sockets. Each test listens on a port of its own, and sees what arrives there."""

import re
import struct
import subprocess
import sys

import pytest

from tests.cli.helpers import COMMAND, environment, written
from tests.storage.guard.support import (
    EXIT_INVALID,
    EXIT_UNKNOWN,
    EXIT_VALID,
    NOTES_IN_FILES,
    REDIS_DELETE,
    check,
    listener,
)

pytestmark = [pytest.mark.slow, pytest.mark.essential]

SHOP = """
import socket, sqlite3
def charge(amount):
    with socket.create_connection(("127.0.0.1", {port})) as api:
        api.sendall(b"POST /charge")
        api.recv(1)
    return {{"id": 7}}
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS orders (receipt)")
    return con
def buy(con): [con.execute("INSERT INTO orders VALUES (?)", [charge(5)["id"]]) for _ in "12"]
def orders(con): return con.execute("SELECT * FROM orders").fetchall()
"""
MYSQL_LOGIN = b"\x24\0\0\x01" + struct.pack("<IIB23x", 0x200, 2**24, 45) + b"me\0\0"
TLS = "ssl._create_unverified_context()"
ON_A_STREAM = """
async def _send():
    _, writer = await asyncio.open_connection("127.0.0.1", PORT, ssl={tls})
    writer.write({packet!r})
    await writer.drain()
asyncio.run(_send())
"""
CONNECT = "socket.create_connection(('127.0.0.1', PORT))"


@pytest.mark.parametrize(
    ("kind", "tls", "code"),
    [
        ("Redis", False, "redis.Redis(port=PORT).delete('jobs')"),
        ("Redis", True, "redis.Redis(port=PORT, ssl=True, ssl_cert_reqs='none').delete('jobs')"),
        ("Redis", False, "asyncio.run(redis.asyncio.Redis(port=PORT).delete('jobs'))"),
        ("Redis", False, f"{CONNECT}.sendall({REDIS_DELETE!r})"),
        ("Redis", False, f"{CONNECT}.sendmsg([{REDIS_DELETE[:3]!r}, {REDIS_DELETE[3:]!r}])"),
        ("Redis", True, f"{TLS}.wrap_socket({CONNECT}).sendall({REDIS_DELETE!r})"),
        ("Redis", True, ON_A_STREAM.format(tls=TLS, packet=REDIS_DELETE)),
        ("MySQL", False, "pymysql.connect(host='127.0.0.1', port=PORT, read_timeout=1)"),
        ("MySQL", False, ON_A_STREAM.format(tls=None, packet=MYSQL_LOGIN)),
    ],
    ids=[
        "redis-py",
        "TLS",
        "asyncio",
        "own client",
        "sendmsg",
        "own TLS",
        "stream with TLS",
        "pymysql",
        "MySQL stream",
    ],
)
def test_a_database_is_refused_before_its_first_packet(kind, tls, code, tmp_path):
    with listener(tls=tls) as (port, received):
        imports = "import asyncio, pymysql, redis, redis.asyncio, socket, ssl"
        run = check(tmp_path, f"{imports}\nPORT = {port}\n{code}\n{NOTES_IN_FILES}", "-k", "answers")
    assert run.returncode == EXIT_UNKNOWN
    assert received == []
    is_known_driver = code.startswith(("redis", "pymysql", "asyncio.run(redis"))
    reason = f"refused a connection to {kind} at" if is_known_driver else "the sandbox stops code that connects to"
    assert re.search(rf": {reason} \S+:{port}\b.* --allow-host \S+:{port}\b", run.stdout)


def test_an_allowed_server_is_recognized_by_its_handshake(tmp_path):
    with listener(tls=True) as (port, _):
        text = f"import socket, ssl\nPORT = {port}\n{TLS}.wrap_socket({CONNECT}).sendall({REDIS_DELETE!r})\n"
        check(tmp_path, text + NOTES_IN_FILES, "-k", "answers", "--allow-host", f"127.0.0.1:{port}")
    (warning,) = written(tmp_path)["warnings"]
    assert warning == f"--allow-host permits Redis at 127.0.0.1:{port}, but its data is neither reset nor checked"


def test_an_allowed_mysql_server_gives_unknown(tmp_path):
    with listener() as (port, _):
        connect = f"pymysql.connect(host='127.0.0.1', port={port}, read_timeout=0.1)"
        text = f"import contextlib, pymysql\nwith contextlib.suppress(pymysql.Error): {connect}\n{NOTES_IN_FILES}"
        run = check(tmp_path, text, "-k", "answers", "--allow-host", f"127.0.0.1:{port}")
    assert run.returncode == EXIT_UNKNOWN
    assert "cannot intercept the statements of pymysql" in run.stdout


def test_a_refusal_ends_the_run_although_the_code_keeps_trying(tmp_path):
    with listener() as (port, received):
        retries = f"while True:\n    with contextlib.suppress(Exception): redis.Redis(port={port}).ping()\n"
        run = check(tmp_path, f"import contextlib, redis\n{retries}{NOTES_IN_FILES}")
    assert run.returncode == EXIT_UNKNOWN
    assert received == []
    assert "mine.py:3: refused" in run.stdout


@pytest.mark.parametrize(
    "arguments",
    [["gate", "-n1", "-k", "answers"], ["explore"], ["bench", "--seconds", "0.1"]],
    ids=lambda words: words[0],
)
def test_an_atexit_handler_of_the_code_under_test_is_guarded(arguments, tmp_path):
    with listener() as (port, received):
        handler = f"atexit.register(lambda: {CONNECT}.sendall({REDIS_DELETE!r}))"
        marker = tmp_path / "imported"
        text = f"import atexit, socket\nPORT = {port}\n{handler}\n{NOTES_IN_FILES}Path({str(marker)!r}).touch()\n"
        (tmp_path / "mine.py").write_text(text)
        command = [*COMMAND, *arguments, "mine.py"]
        subprocess.run(command, cwd=tmp_path, env=environment(), capture_output=True, check=False)  # noqa: S603
    assert marker.exists()
    assert received == []


def test_a_worker_is_guarded_too(tmp_path):
    with listener(tls=True) as (port, received):
        text = f"import socket, ssl\nPORT = {port}\ndef put(job): pass\n"
        run = check(tmp_path, f"{text}def worker(): {TLS}.wrap_socket({CONNECT}).sendall({REDIS_DELETE!r})\n")
    assert run.returncode == EXIT_UNKNOWN
    assert received == []
    assert "mine.py:4: the sandbox stops code that connects to" in run.stdout


def test_an_outgoing_connection_is_refused_unless_it_is_allowed(tmp_path):
    with listener() as (port, received):
        text = SHOP.format(port=port).replace("charge(", "_charge(")
        run = check(tmp_path, text, "-k", "answers")
        assert run.returncode == EXIT_UNKNOWN
        assert received == []
        assert f"mine.py:4: the sandbox stops code that connects to 127.0.0.1:{port}" in run.stdout
        (tmp_path / "pyproject.toml").write_text(
            f"[tool.fencepost]\nblock-network = true\nallow-host = '127.0.0.1:{port}'"
        )
        run = check(tmp_path, text, "-k", "answers")
        assert run.returncode == EXIT_VALID
        assert written(tmp_path)["warnings"] == []


def test_a_server_of_the_file_itself_is_not_an_outgoing_connection(tmp_path):
    own = """
import socket
with socket.create_server(("", 0)) as own:
    socket.create_connection(("localhost", own.getsockname()[1]))
"""
    assert check(tmp_path, own + NOTES_IN_FILES, "-k", "answers").returncode == EXIT_VALID


def test_effects_are_stubbed_in_the_checks_and_in_the_reproducer(tmp_path):
    with listener() as (port, received):
        effects = "import fencepost\nEFFECTS = {fencepost.unchecked(charge): {'id': 1}}\n"
        run = check(tmp_path, SHOP.format(port=port) + effects, "-k", "kill and buy")
        reproducer = "\n".join(written(tmp_path)["failures"][0]["program"])
        command = [sys.executable, "-I", "-"]
        process = subprocess.run(command, input=reproducer, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
    assert run.returncode == EXIT_INVALID
    assert received == []
    assert written(tmp_path)["warnings"] == []
    assert process.returncode == 1
    assert process.stdout.count("(1,)") % 2 == 1, "half a purchase"
