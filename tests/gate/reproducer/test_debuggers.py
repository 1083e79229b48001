"""A reproducer under pdb and debugpy."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import time

import pytest

from fencepost.program.turns import TURN_TIMEOUT_S
from tests.cli.helpers import environment, gate

pytestmark = pytest.mark.slow

CHECK_FILE = """\
import store
def open(path): return store.connect(path)
def read(db): return store.read(db)
def add(db): store.add(db)
"""
STORE = """\
import os, sqlite3
def connect(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return db
def read(db): return db.execute("SELECT n FROM counter").fetchone()[0]
def add(db):
    if "STOP" in os.environ and not os.path.exists("stopped"): os.mkdir("stopped"), breakpoint()
    db.execute("UPDATE counter SET n = ?", [read(db) + 1])
"""
LINE_OF_THE_UPDATE = 9
SHOWN = "This run showed the bug."


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    directory = tmp_path_factory.mktemp("project")
    (directory / "mine.py").write_text(CHECK_FILE)
    (directory / "store.py").write_text(STORE)
    assert gate(directory, "mine.py::interleave[add]", "--seed=1", "--issue").returncode == 1
    return directory


def start(project, pattern, *before, stdin=None, **variables):
    return subprocess.Popen(  # noqa: S603 - our own program
        [sys.executable, *before, *project.glob(f"fencepost-results/{pattern}")],
        cwd=project,
        env=environment() | {"PYTHONPATH": str(project)} | variables,
        stdin=stdin,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def linger():
    """Stay at a breakpoint for longer than a turn may take. Nothing is to happen, so there is no event to wait for."""
    time.sleep(TURN_TIMEOUT_S + 1)


@pytest.mark.parametrize("pattern", ["reproduce_*.py", "standalone_*.py"])
def test_a_breakpoint_of_pdb_holds_the_other_process(project, pattern):
    keyboard, terminal = os.openpty()
    with start(project, pattern, stdin=terminal, STOP="1", TERM="dumb") as process:
        next(line for line in process.stdout if line.startswith("-> "))
        linger()
        os.write(keyboard, b"continue\n")
        output = process.stdout.read()
    os.close(keyboard)
    os.close(terminal)
    assert (process.returncode, SHOWN in output) == (1, True), output


class Editor(contextlib.ExitStack):
    """Speaks as much of the Debug Adapter Protocol as it takes to stop one process at a breakpoint."""

    def __init__(self, port, configuration, file):
        super().__init__()
        while True:
            with contextlib.suppress(ConnectionRefusedError):
                connection = self.enter_context(socket.create_connection(("127.0.0.1", port)))
                break
        self.stream = self.enter_context(connection.makefile("rwb"))
        self.events = []
        self.send("initialize", adapterID="test")
        self.send("attach", **configuration)
        self.wait_for("initialized")
        self.send("setBreakpoints", source={"path": str(file)}, breakpoints=[{"line": LINE_OF_THE_UPDATE}])
        self.send("configurationDone")

    def send(self, command, **arguments):
        body = json.dumps(
            {"seq": time.time_ns() % 10**9, "type": "request", "command": command, "arguments": arguments}
        )
        self.stream.write(f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        self.stream.flush()

    def wait_for(self, event):
        while True:
            length = int(self.stream.readline().split(b":")[1])
            self.stream.readline()
            message = json.loads(self.stream.read(length))
            if message.get("event") == event:
                return message.get("body")

    def attach_to_fork(self, file):
        configuration = self.wait_for("debugpyAttach")
        return self.enter_context(Editor(configuration["connect"]["port"], configuration, file))


def test_a_breakpoint_of_debugpy_holds_the_other_process(project):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    file = project / "store.py"
    debugger = ["-Xfrozen_modules=off", "-m", "debugpy", "--listen", f"127.0.0.1:{port}", "--wait-for-client"]
    with (
        start(project, "reproduce_*.py", *debugger) as process,
        Editor(port, {"connect": {"port": port}}, file) as main,
    ):
        steps = main.attach_to_fork(file)
        first, second = steps.attach_to_fork(file), steps.attach_to_fork(file)
        stop = first.wait_for("stopped")
        second.send("setBreakpoints", source={"path": str(file)}, breakpoints=[])
        linger()
        first.send("continue", threadId=stop["threadId"])
        output = next(line for line in process.stdout if line.startswith(("This run", "This program", "The program")))
    assert output.strip() == SHOWN
