"""``tidy`` finds what a solution does to its process, and the runner cleans up after such a solution."""

import contextlib
import os

import psutil
import pytest

from fencepost.gate.runner import Check, Runner, Status
from tests.gate.exercises.solutions import WORKER, worker_with_code_in_claim

WARNING = Status.WARNING
FAILED = Status.FAILED
MARKER = "FENCEPOST_TEST"
"""An environment variable by which all descendants of the runner can be recognized, even orphans."""
START_A_THREAD = "import threading; threading.Thread(target=threading.Event().wait, daemon=True).start()"

AT_IMPORT = [
    ("print('hello')", WARNING, r"import worker prints b'hello\n'"),
    ("import sys; sys.exit()", FAILED, "exits the process with SystemExit"),
    ("os._exit(0)", FAILED, "exits the process"),
    ("import time; time.sleep(1e6)", FAILED, "import worker does not return within 2 s"),
    (START_A_THREAD, WARNING, "import worker leaves a thread running"),
    ("os.fork()", WARNING, "import worker leaves a child process running"),
    ("f = sqlite3.connect; sqlite3.connect = lambda *a, **k: f(*a, **k)", FAILED, "replaces sqlite3.connect"),
    ("import sys; sys.modules['time'] = sys", FAILED, "replaces the module time"),
    ("import io, sys; sys.stdout = io.StringIO()", FAILED, "replaces sys.stdout"),
    ("import signal; signal.signal(signal.SIGTERM, print)", FAILED, "replaces the SIGTERM handler"),
    ("import sys; sys.setprofile(lambda *_: None)", FAILED, "replaces the profile function"),
    ("import sys; sys.settrace(lambda *_: None)", FAILED, "replaces the trace function"),
    ("os.environ['TZ'] = 'UTC0'", WARNING, "changes the environment variables"),
    ("import random; random.seed(1)", WARNING, "changes the state of the random module"),
    ("import warnings; warnings.simplefilter('ignore')", WARNING, "changes the warning filters"),
    ("import logging; logging.basicConfig(force=True)", WARNING, "changes the root logger"),
    ("import locale; locale.setlocale(locale.LC_ALL, 'C')", WARNING, "changes the locale"),
    ("import sys; sys.setrecursionlimit(9999)", WARNING, "changes the recursion limit"),
    ("import sys; sys.set_int_max_str_digits(0)", WARNING, "changes the digit limit for int conversion"),
    ("import socket; socket.setdefaulttimeout(9)", WARNING, "changes the default socket timeout"),
    ("import sys; sys.path.append('/')", WARNING, "changes sys.path"),
    ("sqlite3.register_adapter(bool, int)", WARNING, "changes the sqlite3 adapters"),
]
IN_A_CALL = [
    ("os.write(2, b'oh')", WARNING, "prints b'oh'"),
    ("import warnings; warnings.warn('slow')", WARNING, "prints b"),
    ("import sys; sys.exit()", FAILED, "exits the process with SystemExit"),
    ("os.kill(os.getpid(), 9)", FAILED, "exits the process"),
    ("import time; time.sleep(1e6)", FAILED, "claim('"),
    ("import collections, itertools; collections.deque(itertools.repeat(0), maxlen=0)", FAILED, " s"),
    (START_A_THREAD, WARNING, "leaves a thread running"),
    ("import subprocess; subprocess.Popen(['sleep', '99'])", WARNING, "leaves a child process running"),
    (
        "import subprocess; subprocess.Popen(['sleep', '99'], start_new_session=True)",
        WARNING,
        "leaves a child process running",
    ),
    ("os.fork() or __import__('time').sleep(99)", WARNING, "leaves a child process running"),
    ("os.fork()", WARNING, "leaves a child process running"),
    ("import time; time.time = lambda: 0", FAILED, "replaces time.time"),
    ("os.chdir('/')", WARNING, "changes the working directory"),
    ("open('claims.log', 'w').close()", WARNING, "leaves the file claims.log behind"),
    ("open(os.path.expanduser('~/.claims'), 'w').close()", WARNING, "leaves the file .claims behind"),
    ("os.open('/dev/zero', 0)", WARNING, "leaks a file descriptor: /dev/zero"),
    (
        "vars(claim)['con'] = open_queue(con.execute('PRAGMA database_list').fetchone()[2])",
        WARNING,
        "leaks a file descriptor: ",
    ),
    ("import decimal; decimal.getcontext().prec = 9", WARNING, "changes the decimal context"),
    ("import gc; gc.enable()", WARNING, "changes the garbage collector's settings"),
]
HARMLESS = """
import decimal, logging, subprocess, threading, uuid
logging.getLogger(__name__).warning("claim")
thread = threading.Thread(target=decimal.getcontext)
thread.start()
thread.join()
subprocess.run(["true"], check=True)
os.close(os.open("/dev/null", 0))
vars(claim).setdefault("cache", []).append(owner)
sqlite3.register_adapter(type("Mine", (), {}), str)
"""


@pytest.fixture(scope="module")
def runner():
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv(MARKER, str(os.getpid()))
        runner = Runner(WORKER)
    with runner:
        yield runner


def check_solution(runner, directory, part, text):
    path = directory / "worker.py"
    path.write_text(text)
    return runner.run(Check("tidy", part, solution=str(path), patience_s=2))


def surviving_descendants(runner):
    survivors = []
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error):
            if process.environ().get(MARKER) == str(os.getpid()) and process.pid != runner.process.pid:
                survivors.append(process)
    return survivors


@pytest.mark.slow
@pytest.mark.parametrize(("code", "status", "message"), AT_IMPORT)
def test_a_side_effect_of_the_import_is_found(code, status, message, runner, tmp_path):
    result = check_solution(runner, tmp_path, "import", f"{WORKER.read_text()}\n{code}\n")
    assert result.status is status, result
    assert message in result.message
    assert surviving_descendants(runner) == []


@pytest.mark.slow
@pytest.mark.parametrize(("code", "status", "message"), IN_A_CALL)
def test_a_side_effect_of_a_call_is_found(code, status, message, runner, tmp_path):
    result = check_solution(runner, tmp_path, "claim", worker_with_code_in_claim(code))
    assert result.status is status, result
    assert message in result.message
    assert surviving_descendants(runner) == []


@pytest.mark.slow
def test_a_call_that_cleans_up_after_itself_passes(runner, tmp_path):
    result = check_solution(runner, tmp_path, "claim", worker_with_code_in_claim(HARMLESS))
    assert result.status is Status.PASSED, result
