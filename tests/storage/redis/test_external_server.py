"""``--database redis://``: the user's server keeps its data, and every fault that is counted does happen."""

import contextlib
import re
import shlex
import signal
import socket
import socketserver
import subprocess
import threading

import psutil
import pytest

from fencepost.base.errors import ConfigError
from fencepost.storage.redis import external_server, own_server
from fencepost.storage.redis.external_server import LOANS_KEY, BorrowedDatabase, ExternalRedisServer
from fencepost.storage.redis.own_server import OwnRedisServer
from tests.check_files import REDIS_LIST
from tests.cli.helpers import COMMAND, INBOX, environment, fencepost, gate, written
from tests.storage.guard.support import check

pytestmark = pytest.mark.essential

EMPTY_KEYSPACE = b"# Keyspace\r\n"
TWO_COMMANDS = REDIS_LIST + """def put(q, text: str): q.rpush("jobs", text), q.rpush("jobs", text)\n"""
FROM_THE_IMPORT = """
URL = os.environ["REDIS_URL"]
redis.Redis.from_url(URL).set("limit", 5)
def open(_url): return redis.Redis.from_url(URL)
def limit(q): return int(q.get("limit"))
"""


@pytest.fixture
def server(tmp_path, resources, monkeypatch):
    """A server that stands in for the user's, and listens on further loopback addresses. That of IPv6 is optional."""
    monkeypatch.setitem(own_server.SETTINGS, "bind", ["127.0.0.1", "127.0.0.2", "-::1"])
    return OwnRedisServer(tmp_path / "server", resources, password="")


def times_executed(server, command):
    statistics = server.admin.execute("INFO", "commandstats").decode()
    match = re.search(rf"cmdstat_{command}:calls=(\d+)", statistics)
    return int(match[1]) if match else 0


def test_a_cluster_is_refused(tmp_path, resources, monkeypatch):
    monkeypatch.setitem(own_server.SETTINGS, "cluster-enabled", ["yes"])
    node = OwnRedisServer(tmp_path, resources)
    with pytest.raises(ConfigError, match="cluster mode is not supported; use a standalone server"):
        ExternalRedisServer(node.url)


def test_an_old_version_is_refused(server, monkeypatch):
    monkeypatch.setattr(external_server, "OLDEST_VERSION", 99)
    with pytest.raises(ConfigError, match="older than Redis 99"):
        ExternalRedisServer(server.url)


def test_a_missing_password_is_reported(server):
    server.admin.execute("CONFIG", "SET", "requirepass", "secret")
    with pytest.raises(ConfigError, match="NOAUTH"):
        ExternalRedisServer(server.url)


def test_a_database_that_another_client_fills_during_the_run_is_neither_borrowed_nor_flushed(server):
    with contextlib.closing(ExternalRedisServer(server.url)) as external:
        server.admin.pipeline(["SELECT", 1], ["SET", "customer:1", "Ann"])
        borrowed = BorrowedDatabase(external)
        borrowed.flush()
        borrowed.give_back()
    assert server.admin.execute("GET", "customer:1") == b"Ann"


def kill_a_run(server, directory):
    """Start a run, and kill all of its processes at once when it has borrowed two databases, as a container ends."""
    (directory / "mine.py").write_text(REDIS_LIST)
    command = [*COMMAND, "gate", "mine.py", "--database", server.url.text]
    with psutil.Popen(command, cwd=directory, env=environment(), stdout=subprocess.DEVNULL) as run:
        while server.admin.execute("HLEN", LOANS_KEY) < 2:
            assert run.poll() is None
        descendants = run.children(recursive=True)
        for signal_number in (signal.SIGSTOP, signal.SIGKILL):
            for process in [run, *descendants]:
                with contextlib.suppress(psutil.NoSuchProcess):
                    process.send_signal(signal_number)
    _, survivors = psutil.wait_procs(descendants, timeout=30)
    assert not survivors


def run_redis_cli(server, command_line):
    """Do what this command line of ``redis-cli`` would do."""
    words = shlex.split(command_line)
    assert words[:5] == ["redis-cli", "-h", "127.0.0.1", "-p", str(server.url.port)]
    match words[5:]:
        case ["-n", database, *command]:
            server.admin.pipeline(["SELECT", database], command)
        case command:
            server.admin.pipeline(["SELECT", 0], command)


@pytest.mark.slow
def test_a_database_that_a_killed_run_has_left_is_flushed_only_by_the_user(server, tmp_path):
    kill_a_run(server, tmp_path)
    database, *_ = server.admin.execute("HKEYS", LOANS_KEY)
    server.admin.pipeline(["SELECT", database], ["SET", "customer:1", "Ann"])

    assert check(tmp_path, REDIS_LIST, "-k", "answers", "--database", server.url.text).returncode == 2
    assert server.admin.execute("GET", "customer:1") == b"Ann"

    _, _, remedy = written(tmp_path)["failures"][0]["headline"].partition("delete the contents with: ")
    for command_line in remedy.split(" && "):
        run_redis_cli(server, command_line)
    assert check(tmp_path, REDIS_LIST, "-k", "answers", "--database", server.url.text).returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize("url", ["valkey://:s3cret@127.0.0.1:{}/0", "redis://default:s3cret@[::1]:{}"])
def test_a_password_is_used_and_never_shown(url, server, tmp_path):
    server.admin.execute("CONFIG", "SET", "requirepass", "s3cret")
    database = url.format(server.url.port)
    run = check(tmp_path, TWO_COMMANDS, "-k", "(kill or server) and put", "-n2", "--database", database)
    reports = "".join(file.read_text() for file in tmp_path.glob("fencepost-results/*.*"))
    assert run.returncode == 1
    assert "s3cret" not in run.stdout + reports
    assert times_executed(server, "rpush") > 0
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE


@pytest.mark.slow
@pytest.mark.parametrize("elsewhere", ["redis://127.0.0.2:{}/1", "redis://127.0.0.1:{}/0", "redis://127.0.0.1:{}/15"])
def test_another_host_or_database_is_refused(elsewhere, server, tmp_path):
    source = REDIS_LIST.replace("from_url(url", f"from_url({elsewhere.format(server.url.port)!r}")
    run = check(tmp_path, source, "-k", "answers", "--database", server.url.text)
    assert run.returncode == 2
    assert "refused a connection to" in run.stdout
    assert times_executed(server, "rpush") == 0


@pytest.mark.slow
@pytest.mark.parametrize("is_external", [False, True], ids=["own", "external"])
@pytest.mark.parametrize(("source", "exit_status"), [(REDIS_LIST, 0), (TWO_COMMANDS, 1)], ids=["correct", "faulty"])
def test_the_url_from_the_import_leads_to_the_storage(source, exit_status, is_external, server, tmp_path, monkeypatch):
    monkeypatch.setenv("REDIS_URL", server.url.text)
    options = ["--database", server.url.text] if is_external else []
    run = check(tmp_path, source + FROM_THE_IMPORT, "-k", "kill and put", *options)
    assert run.returncode == exit_status
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE


def copy_stream(source, target):
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with contextlib.suppress(OSError):
        while data := source.recv(2**16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def forwarded_port(target_port):
    """Yield a port whose connections are forwarded, as by Docker or SSH."""

    class Forwarder(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", target_port)) as upstream:
                responses = threading.Thread(target=copy_stream, args=(upstream, self.request))
                responses.start()
                copy_stream(self.request, upstream)
                responses.join()

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forwarder) as proxy:
        threading.Thread(target=proxy.serve_forever, kwargs={"poll_interval": 0.01}).start()
        try:
            yield proxy.server_address[1]
        finally:
            proxy.shutdown()


@pytest.mark.slow
def test_the_server_closes_a_connection_even_behind_a_forwarded_port(server, tmp_path):
    """As many commands must reach the server as without the forwarding: none after the connection was closed."""

    def faults_and_commands(port):
        server.admin.execute("CONFIG", "RESETSTAT")
        check(tmp_path, REDIS_LIST, "-k", "server and put", "--database", f"redis://127.0.0.1:{port}")
        return written(tmp_path)["techniques"][0]["did"]["broken calls"], times_executed(server, "rpush")

    with forwarded_port(server.url.port) as port:
        assert faults_and_commands(server.url.port) == faults_and_commands(port)


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [["explore"], ["bench", "--seconds", 0.1], ["chaos", "--minutes", 0.01, "--technique", "kill"]],
    ids=lambda words: words[0],
)
def test_other_commands_use_the_database_in_pyproject(arguments, server, tmp_path):
    (tmp_path / "pyproject.toml").write_text(f"[tool.fencepost]\ndatabase = {server.url.text!r}")
    (tmp_path / "mine.py").write_text(REDIS_LIST)
    run = fencepost(tmp_path, *arguments, "mine.py")
    assert (run.returncode, run.stderr) == (0, ""), run.stdout
    assert times_executed(server, "rpush") > 0
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE


@pytest.mark.slow
def test_hypothesis_may_use_a_server_that_the_check_file_may_not(server, tmp_path):
    run = gate(tmp_path, f"{INBOX}::programs[1]", "--effort", 0.1, "--examples", f"valkey://{server.url.endpoint}")
    assert run.returncode == 0
    assert times_executed(server, "smembers") > 0


@pytest.mark.slow
def test_the_processes_of_versions_cannot_flush_the_server(server, tmp_path):
    flushes_in_another_version = """
import sys
VERSIONS = ["", ""]
def put(q, text: str):
    if sys.argv[0] == "-c":
        q.flushall()
    q.rpush("jobs", text)
"""
    run = check(tmp_path, REDIS_LIST + flushes_in_another_version, "-k", "versions", "--database", server.url.text)
    assert times_executed(server, "flushall") == 0
    assert "refused FLUSHALL" in run.stdout


@pytest.mark.slow
def test_a_version_that_is_slow_to_import_leaves_no_database_behind(server, tmp_path):
    """The first random call sequence uses only the first version, so it can end before the second has started."""
    second_version_is_slow = """
import psutil, sys, time
VERSIONS = ["", ""]
def _is_second_version():
    siblings = [process.pid for process in psutil.Process().parent().children()]
    return sys.argv[0] == "-c" and os.getpid() == max(siblings)
if _is_second_version():
    time.sleep(2)
"""
    run = check(tmp_path, REDIS_LIST + second_version_is_slow, "-k", "versions", "--database", server.url.text)
    assert run.returncode == 0, run.stdout
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE


@pytest.mark.slow
def test_the_processes_of_versions_work_in_the_borrowed_database(server, tmp_path):
    run = check(tmp_path, REDIS_LIST + "VERSIONS = ['', '']\n", "-k", "versions", "--database", server.url.text)
    assert run.returncode == 0, run.stdout
    assert server.admin.execute("INFO", "keyspace") == EMPTY_KEYSPACE
