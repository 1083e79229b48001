"""``--database redis://``: the user's server keeps its data, and every fault that is counted does happen."""

import contextlib
import shlex
import socket
import socketserver
import subprocess
import threading

import psutil
import pytest

from fencepost.storage import redis_server
from fencepost.storage.redis_server import Server
from tests.cli.test_gate import COMMAND, INBOX, environment, gate, written
from tests.guard.test_sockets import check

LIST = """
import os, redis
def open(url): return redis.Redis.from_url(url)
def put(q, text: str): q.rpush("jobs", text)
def left(q): return q.llen("jobs")
"""
TWO_COMMANDS = LIST + """def put(q, text: str): q.rpush("jobs", text), q.rpush("jobs", text)\n"""
FROM_THE_IMPORT = """
URL = os.environ["REDIS_URL"]
redis.Redis.from_url(URL).set("limit", 5)
def open(_url): return redis.Redis.from_url(URL)
def limit(q): return int(q.get("limit"))
"""


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.setattr(redis_server, "SETTINGS", (*redis_server.SETTINGS[:-1], "127.0.0.2", "-::1", "--port"))
    started = Server(tmp_path / "server")
    yield started
    started.die()


def test_a_database_that_a_killed_run_has_left_is_not_flushed(server, tmp_path):
    (tmp_path / "mine.py").write_text(LIST)
    command = [*COMMAND, "gate", "mine.py", "--database", server.url.text]
    with psutil.Popen(command, cwd=tmp_path, env=environment(), stdout=subprocess.DEVNULL) as running:
        while server.con.ask(["HLEN", "fencepost"])[0] < 2:
            assert running.poll() is None
        family = [running, *running.children(recursive=True)]
        for action in ("suspend", "kill"):  # all at once, as at the end of a container
            for process in family:
                with contextlib.suppress(psutil.NoSuchProcess):
                    getattr(process, action)()
    assert not psutil.wait_procs(family[1:], timeout=30)[1]
    database = server.con.ask(["HKEYS", "fencepost"])[0][0]
    server.con.ask(["SELECT", database], ["SET", "customer:1", "Ann"])

    done = check(tmp_path, LIST, "-k", "answers", "--database", server.url.text)
    assert (done.returncode, server.con.ask(["GET", "customer:1"])) == (2, [b"Ann"])

    for advice in written(tmp_path)["failures"][0]["headline"].partition("free it with: ")[2].split(" && "):
        words = shlex.split(advice)
        assert words[:5] == ["redis-cli", "-h", "127.0.0.1", "-p", str(server.port)]
        number, rest = (words[6], words[7:]) if words[5] == "-n" else (0, words[5:])
        server.con.ask(["SELECT", number], rest)
    assert check(tmp_path, LIST, "-k", "answers", "--database", server.url.text).returncode == 0


@pytest.mark.parametrize("url", ["valkey://:s3cret@127.0.0.1:{}/0", "redis://default:s3cret@[::1]:{}"])
def test_a_password_is_used_and_never_shown(url, server, tmp_path):
    server.con.ask(["CONFIG", "SET", "requirepass", "s3cret"])
    done = check(tmp_path, TWO_COMMANDS, "-k", "(kill or server) and put", "-n2", "--database", url.format(server.port))
    reports = "".join(file.read_text() for file in tmp_path.glob("fencepost-results/*.*"))
    assert (done.returncode, "s3cret" in done.stdout + reports) == (1, False)
    stats, keys = server.con.ask(["INFO", "commandstats"], ["INFO", "keyspace"])
    assert (b"cmdstat_rpush" in stats, keys) == (True, b"# Keyspace\r\n")


@pytest.mark.parametrize("elsewhere", ["redis://127.0.0.2:{}/1", "redis://127.0.0.1:{}/0", "redis://127.0.0.1:{}/15"])
def test_another_host_or_database_is_refused(elsewhere, server, tmp_path):
    text = LIST.replace("from_url(url", f"from_url({elsewhere.format(server.port)!r}")
    done = check(tmp_path, text, "-k", "answers", "--database", server.url.text)
    assert (done.returncode, "refused a connection to" in done.stdout) == (2, True)
    assert b"cmdstat_rpush" not in server.con.ask(["INFO", "commandstats"])[0]


@pytest.mark.parametrize("is_given", [False, True])
@pytest.mark.parametrize(("text", "status"), [(LIST, 0), (TWO_COMMANDS, 1)], ids=["right", "wrong"])
def test_the_url_from_the_import_leads_to_the_storage(text, status, is_given, server, tmp_path, monkeypatch):
    monkeypatch.setenv("REDIS_URL", server.url.text)
    options = ["--database", server.url.text] if is_given else []
    done = check(tmp_path, text + FROM_THE_IMPORT, "-k", "kill and put", *options)
    assert (done.returncode, server.con.ask(["INFO", "keyspace"])) == (status, [b"# Keyspace\r\n"])


def test_a_connection_is_closed_behind_a_forwarded_port(server, tmp_path):
    """As many commands must reach the server as without the forwarding: none after the connection was closed."""

    def forward(source, target):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while data := source.recv(2**16):
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    class Forwarder(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", server.port)) as upstream:
                back = threading.Thread(target=forward, args=(upstream, self.request))
                back.start()
                forward(self.request, upstream)
                back.join()

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forwarder) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.01]).start()
        counts = []
        for port in (server.port, proxy.server_address[1]):
            server.con.ask(["CONFIG", "RESETSTAT"])
            check(tmp_path, LIST, "-k", "server and put", "--database", f"redis://127.0.0.1:{port}")
            executed = (
                server.con.ask(["INFO", "commandstats"])[0].partition(b"cmdstat_rpush:calls=")[2].partition(b",")[0]
            )
            counts.append((written(tmp_path)["techniques"][0]["did"]["broken calls"], executed))
        proxy.shutdown()
    assert counts[0] == counts[1]


def test_hypothesis_may_use_a_server_that_the_file_may_not(server, tmp_path):
    done = gate(tmp_path, f"{INBOX}::programs[1]", "--effort", 0.1, "--examples", f"valkey://127.0.0.1:{server.port}")
    assert (done.returncode, b"cmdstat_smembers" in server.con.ask(["INFO", "commandstats"])[0]) == (0, True)


def test_the_processes_of_versions_work_in_the_borrowed_database(server, tmp_path):
    done = check(tmp_path, LIST + "VERSIONS = ['', '']\n", "-k", "versions", "--database", server.url.text)
    assert (done.returncode, server.con.ask(["INFO", "keyspace"])) == (0, [b"# Keyspace\r\n"]), done.stdout
