"""The three ways in, end to end, with only what macOS has. On Linux, ``macos/sitecustomize.py`` takes the rest away."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from fencepost.base.host.process_trees import is_alive
from tests.check_files import COUNTERS, REDIS_LIST
from tests.cli.helpers import COMMAND, environment, run, written
from tests.waiting import eventually
from tests.web.conftest import PROJECTS

HERE = Path(__file__).parent
GATE = [*COMMAND, "gate", "-n1", "--seed=1", "--effort=0.1"]
PYTEST = [sys.executable, "-m", "pytest", "-p", "_fencepost_pytest", "-p", "no:cacheprovider"]

SETTINGS = """
import io, json, os

def open(path): return path
def all(path):
    if not os.path.exists(path):
        return {}
    with io.open(path) as file:
        return json.load(file)
def set(path, name: str, value: int):
    settings = all(path) | {name: value}
    with io.open(path, "w") as file:
        json.dump(settings, file)
def set_both(path, value: int):
    set(path, "a", value)
    set(path, "b", value)
"""
ATOMIC = f"""{COUNTERS}
THREADS = False
def add(con): con.execute("INSERT INTO t VALUES ('a', 1) ON CONFLICT DO UPDATE SET n = n + 1")
"""
DAEMON = """
import os, subprocess, threading
from pathlib import Path
def stall(q):
    script = "sleep 1000 & echo $!"
    shell = subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, start_new_session=True)
    daemon = shell.stdout.readline()
    shell.wait()
    Path(os.environ["FIFO"]).write_bytes(daemon)
    threading.Event().wait()
"""
SERVER = """
import os, sys, fencepost
with fencepost.postgres():
    if os.fork() == 0:
        print(os.getpid(), flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def macos(tmp_path):
    """The variables for a process that is to run as on macOS."""
    variables = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    if sys.platform == "darwin":
        return variables
    temporary = Path("folders", "zz", "z" * 30, "T")
    (tmp_path / "private" / temporary).mkdir(parents=True)
    (tmp_path / "var").symlink_to("private")
    python_path = os.pathsep.join([str(HERE / "macos"), environment()["PYTHONPATH"]])
    return variables | {"PYTHONPATH": python_path, "TMPDIR": str(tmp_path / "var" / temporary)}


@pytest.fixture
def gate(tmp_path, macos):
    def run_gate(source, *arguments):
        (tmp_path / "mine.py").write_text(source)
        process = run(tmp_path, *GATE, "mine.py", *arguments, **macos)
        print(process.stdout, process.stderr)  # pytest shows it if the test fails
        return process

    return run_gate


@pytest.fixture
def start(tmp_path, macos):
    """Return a function that starts a command. It gets SIGKILL at the end."""
    with contextlib.ExitStack() as stack:

        def start_command(*command, **variables):
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            process = psutil.Popen(command, cwd=tmp_path, env=environment() | macos | variables, **pipes)
            stack.enter_context(process)
            stack.callback(lambda: is_alive(process) and process.kill())
            return process

        yield start_command


@pytest.mark.slow
def test_every_module_can_be_imported_without_linux(tmp_path, macos):
    code = """
import importlib, pkgutil, fencepost
from fencepost.base.host.system import IS_LINUX
assert not IS_LINUX
for module in pkgutil.walk_packages(fencepost.__path__, "fencepost."):
    if not module.name.endswith("__main__"):
        importlib.import_module(module.name)
"""
    assert run(tmp_path, sys.executable, "-c", code, **macos).stderr == ""


@pytest.mark.slow
def test_the_bugs_of_a_settings_file_are_found(gate, tmp_path):
    assert gate(SETTINGS, "-k", "interleave and short or (interrupt or kill) and set_both").returncode == 1
    failures = written(tmp_path)["failures"]
    assert {failure["technique"] for failure in failures} == {"interleave", "interrupt", "kill"}


@pytest.mark.slow
def test_a_correct_file_is_valid_and_says_what_was_not_tried(gate):
    process = gate(ATOMIC, "-k", "interleave and short or add")
    assert process.returncode == 0
    assert "strace needs Linux" in process.stdout


@pytest.mark.slow
def test_a_correct_file_on_redis_is_valid(gate):
    assert gate(REDIS_LIST, "-k", "interleave and put or server and put").returncode == 0


@pytest.mark.slow
def test_a_whole_worker_is_refused(gate):
    process = gate("WORKER = 'true'")
    assert process.returncode == 2
    assert "a whole worker can be checked only on Linux" in process.stdout


@pytest.mark.slow
def test_race_tells_incorrect_from_correct(tmp_path, macos):
    shutil.copy(HERE / "projects" / "test_races.py", tmp_path)
    process = run(tmp_path, *PYTEST, "test_races.py", **macos)
    assert process.returncode == 0, process.stdout


@pytest.mark.slow
def test_the_web_plugin_finds_a_race_and_says_what_it_cannot_stop(tmp_path, macos):
    project = shutil.copytree(PROJECTS / "sqlalchemy_bank", tmp_path / "bank")
    process = run(project, *PYTEST, "--fencepost", "--fencepost-processes=1", "-k", "test_flask", **macos)
    assert process.returncode == 1, process.stdout
    report = json.loads((project / "fencepost-results" / "web.json").read_text())
    assert {finding["endpoints"][0] for finding in report["findings"] if finding["harmful"]} == {"POST /flask/wrong"}
    assert report["endpoints"]["POST /flask/right"]["examined_requests"] == 1
    assert "caveat: on macOS, a replay is not stopped" in process.stdout


@pytest.mark.slow
def test_a_killed_gate_leaves_neither_its_server_nor_a_daemon(start, tmp_path):
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    (tmp_path / "mine.py").write_text(REDIS_LIST + DAEMON)
    process = start(*GATE, "mine.py", FIFO=str(fifo))
    daemon = psutil.Process(int(fifo.read_text()))
    others = process.children(recursive=True)
    assert daemon not in others
    process.kill()
    eventually(lambda: not any(map(is_alive, [daemon, *others])))


@pytest.mark.slow
def test_a_server_ends_with_its_killed_parent_even_if_a_fork_lives_on(start):
    process = start(sys.executable, "-c", SERVER)
    fork = psutil.Process(int(process.stdout.readline()))
    others = set(process.children(recursive=True)) - {fork}
    assert others
    process.kill()
    eventually(lambda: not any(map(is_alive, others)))
    assert is_alive(fork)
