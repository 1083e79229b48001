"""Connections through Python's sockets. Each test listens on a port of its own, and sees what arrives there."""

import contextlib
import socketserver
import ssl
import struct
import subprocess
import sys
import threading

import pytest
import trustme

from tests.cli.test_gate import gate, written

NOTES = """
from pathlib import Path
STORAGE = "files"
def open(path): return Path(path)
def note(file): file.touch()
def noted(file): return file.exists()
"""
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
DEL = b"*2\r\n$3\r\nDEL\r\n$4\r\njobs\r\n"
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


@contextlib.contextmanager
def listener(*, tls=False):
    """Yields the port, and the list of what each connection has sent first."""
    received = []
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    if tls:
        trustme.CA().issue_cert("localhost").configure_cert(context)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), self.unwrapped() as connection:
                received.extend(filter(None, [connection.recv(1000)]))

        def unwrapped(self):
            return context.wrap_socket(self.request, server_side=True) if tls else self.request

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server.server_address[1], received
        finally:
            server.shutdown()


def check(folder, text, *options):
    (folder / "mine.py").write_text(text)
    return gate(folder, "mine.py", "--seed", 1, "--effort", 0.1, *options)


@pytest.mark.parametrize(
    ("kind", "tls", "code"),
    [
        ("Redis", False, "redis.Redis(port=PORT).delete('jobs')"),
        ("Redis", True, "redis.Redis(port=PORT, ssl=True, ssl_cert_reqs='none').delete('jobs')"),
        ("Redis", False, "asyncio.run(redis.asyncio.Redis(port=PORT).delete('jobs'))"),
        ("Redis", False, f"{CONNECT}.sendall({DEL!r})"),
        ("Redis", False, f"{CONNECT}.sendmsg([{DEL[:3]!r}, {DEL[3:]!r}])"),
        ("Redis", True, f"{TLS}.wrap_socket({CONNECT}).sendall({DEL!r})"),
        ("Redis", True, ON_A_STREAM.format(tls=TLS, packet=DEL)),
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
        done = check(tmp_path, f"{imports}\nPORT = {port}\n{code}\n{NOTES}", "-k", "answers")
    assert (done.returncode, received) == (2, [])
    assert f": refused a connection to {kind} at " in done.stdout
    assert f":{port}, which Fencepost does not own" in done.stdout


def test_an_allowed_mysql_server_gives_unknown(tmp_path):
    with listener() as (port, _):
        connect = f"pymysql.connect(host='127.0.0.1', port={port}, read_timeout=0.1)"
        text = f"import contextlib, pymysql\nwith contextlib.suppress(pymysql.Error): {connect}\n{NOTES}"
        done = check(tmp_path, text, "-k", "answers", "--allow-host", f"127.0.0.1:{port}")
    assert (done.returncode, "cannot see the statements of pymysql" in done.stdout) == (2, True)


def test_a_refusal_ends_the_run_although_the_code_keeps_trying(tmp_path):
    with listener() as (port, received):
        retries = f"while True:\n    with contextlib.suppress(Exception): redis.Redis(port={port}).ping()\n"
        done = check(tmp_path, f"import contextlib, redis\n{retries}{NOTES}")
    assert (done.returncode, received, "mine.py:3: refused" in done.stdout) == (2, [], True)


def test_a_worker_is_guarded_too(tmp_path):
    with listener(tls=True) as (port, received):
        text = f"import socket, ssl\nPORT = {port}\ndef put(job): pass\n"
        done = check(tmp_path, f"{text}def worker(): {TLS}.wrap_socket({CONNECT}).sendall({DEL!r})\n")
    assert (done.returncode, received, "mine.py:4: refused" in done.stdout) == (2, [], True)


def test_an_outgoing_connection_is_reported_once(tmp_path):
    with listener() as (port, received):
        done = check(tmp_path, SHOP.format(port=port).replace("charge(", "_charge("), "-k", "answers", "-n2")
    (warning,) = written(tmp_path)["warnings"]
    assert (done.returncode, bool(received), done.stdout.count(warning)) == (0, True, 1)
    assert warning.startswith(f"mine.py:4 connects to 127.0.0.1:{port}")
    assert "EFFECTS" in warning
    assert "--block-network" in (tmp_path / "fencepost-results" / "summary.md").read_text()


def test_outgoing_connections_can_be_blocked_or_allowed(tmp_path):
    with listener() as (port, received):
        text = SHOP.format(port=port).replace("charge(", "_charge(")
        done = check(tmp_path, text, "-k", "answers", "--block-network")
        assert (done.returncode, received) == (2, [])
        assert f"mine.py:4: blocked a connection to 127.0.0.1:{port}" in done.stdout
        (tmp_path / "pyproject.toml").write_text(
            f"[tool.fencepost]\nblock-network = true\nallow-host = '127.0.0.1:{port}'"
        )
        done = check(tmp_path, text, "-k", "answers")
        assert (done.returncode, written(tmp_path)["warnings"]) == (0, [])


def test_a_server_of_the_file_itself_is_no_outgoing_connection(tmp_path):
    own = """
import socket
with socket.create_server(("", 0)) as own:
    socket.create_connection(("localhost", own.getsockname()[1]))
"""
    assert check(tmp_path, own + NOTES, "-k", "answers", "--block-network").returncode == 0


def test_effects_are_stubbed_in_the_checks_and_in_the_reproducer(tmp_path):
    with listener() as (port, received):
        done = check(tmp_path, SHOP.format(port=port) + "EFFECTS = {charge: {'id': 1}}\n", "-k", "kill and buy")
        program = "\n".join(written(tmp_path)["failures"][0]["program"])
        printed = subprocess.check_output([sys.executable, "-I", "-c", program], cwd=tmp_path, text=True)  # noqa: S603
    assert (done.returncode, received, written(tmp_path)["warnings"]) == (1, [], [])
    assert printed.count("(1,)") % 2 == 1, "half a purchase"
