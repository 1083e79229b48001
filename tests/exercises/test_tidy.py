"""Modules that do to their process what no module should: each must be found, and nothing may be left of it."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from fencepost.runner import Check, Result, Runner

WORKER = Path(__file__).parents[2] / "worker.py"
CLAIM = '    owner = _identifier("owner", owner)\n'
"""The first line of a claim."""
MARK = "FENCEPOST_TEST"
THREAD = "import threading; threading.Thread(target=threading.Event().wait, daemon=True).start()"

AT_IMPORT = {
    "print('hello')": ("advice", r"import worker prints b'hello\n'"),
    "import sys; sys.exit()": ("wrong", "raises SystemExit, which ends its process"),
    "os._exit(0)": ("wrong", "ended its process"),
    "import time; time.sleep(1e6)": ("wrong", "import worker does not return within 2 s"),
    THREAD: ("advice", "import worker leaves a thread"),
    "f = sqlite3.connect; sqlite3.connect = lambda *a, **k: f(*a, **k)": ("wrong", "replaces sqlite3.connect"),
    "import sys; sys.modules['time'] = sys": ("wrong", "replaces the module time"),
    "import io, sys; sys.stdout = io.StringIO()": ("wrong", "replaces sys.stdout"),
    "import signal; signal.signal(signal.SIGTERM, print)": ("wrong", "replaces the handler of SIGTERM"),
    "import sys; sys.setprofile(lambda *_: None)": ("wrong", "replaces the function that profiles"),
    "import sys; sys.settrace(lambda *_: None)": ("wrong", "replaces the function that traces"),
    "os.environ['TZ'] = 'UTC0'": ("advice", "changes the environment"),
    "import random; random.seed(1)": ("advice", "changes the random numbers"),
    "import warnings; warnings.simplefilter('ignore')": ("advice", "changes the filters of warnings"),
    "import logging; logging.basicConfig(force=True)": ("advice", "changes the root logger"),
    "import locale; locale.setlocale(locale.LC_ALL, 'C')": ("advice", "changes the locale"),
    "import sys; sys.setrecursionlimit(9999)": ("advice", "changes the limit of recursion"),
    "import sys; sys.set_int_max_str_digits(0)": ("advice", "changes the limit of digits"),
    "import socket; socket.setdefaulttimeout(9)": ("advice", "changes the timeout of new sockets"),
    "import sys; sys.path.append('/')": ("advice", "changes the path of imports"),
    "sqlite3.register_adapter(bool, int)": ("advice", "changes how sqlite3 stores values"),
}
IN_A_CALL = {
    "os.write(2, b'oh')": ("advice", "prints b'oh'"),
    "import warnings; warnings.warn('slow')": ("advice", "prints b"),
    "import sys; sys.exit()": ("wrong", "raises SystemExit, which ends its process"),
    "os.kill(os.getpid(), 9)": ("wrong", "ended its process"),
    "import time; time.sleep(1e6)": ("wrong", "claim('"),
    "import collections, itertools; collections.deque(itertools.repeat(0), maxlen=0)": ("wrong", " s"),
    THREAD: ("advice", "leaves a thread"),
    "import subprocess; subprocess.Popen(['sleep', '99'])": ("advice", "leaves a process"),
    "import subprocess; subprocess.Popen(['sleep', '99'], start_new_session=True)": ("advice", "leaves a process"),
    "os.fork() or __import__('time').sleep(99)": ("advice", "leaves a process"),
    "os.fork()": ("advice", "leaves a process"),
    "import time; time.time = lambda: 0": ("wrong", "replaces time.time"),
    "os.chdir('/')": ("advice", "changes the working directory"),
    "open('claims.log', 'w').close()": ("advice", "leaves the file claims.log"),
    "open(os.path.expanduser('~/.claims'), 'w').close()": ("advice", "leaves the file .claims"),
    "os.open('/dev/zero', 0)": ("advice", "leaves a descriptor open: /dev/zero"),
    "vars(claim)['con'] = open_queue(con.execute('PRAGMA database_list').fetchone()[2])": ("advice", "open: "),
    "import decimal; decimal.getcontext().prec = 9": ("advice", "changes the context of decimals"),
    "import gc; gc.enable()": ("advice", "changes the collection of garbage"),
}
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
def runner() -> Iterator[Runner]:
    os.environ[MARK] = str(os.getpid())  # whatever is started there has it too
    with Runner(WORKER) as runner:
        yield runner
    del os.environ[MARK]


def judge(runner: Runner, folder: Path, part: str, text: str) -> Result:
    file = folder / "worker.py"
    file.write_text(text)
    return runner.run(Check("tidy", part, solution=str(file), patience_s=2))


def left(runner: Runner) -> Iterator[psutil.Process]:
    """The processes that the runner, or what ran in it, has started and left."""
    for process in psutil.process_iter():
        try:
            if process.environ().get(MARK) == str(os.getpid()) and process.pid != runner.process.pid:
                yield process
        except psutil.Error:
            pass


@pytest.mark.parametrize("code", AT_IMPORT)
def test_what_an_import_does_is_found(runner: Runner, tmp_path: Path, code: str) -> None:
    result = judge(runner, tmp_path, "import", f"{WORKER.read_text()}\n{code}\n")
    verdict, says = AT_IMPORT[code]
    assert (result.verdict, says in result.headline) == (verdict, True), result
    assert not [*left(runner)]


@pytest.mark.parametrize("code", IN_A_CALL)
def test_what_a_call_does_is_found(runner: Runner, tmp_path: Path, code: str) -> None:
    result = judge(runner, tmp_path, "claim", WORKER.read_text().replace(CLAIM, f"    {code}\n{CLAIM}"))
    verdict, says = IN_A_CALL[code]
    assert (result.verdict, says in result.headline) == (verdict, True), result
    assert not [*left(runner)]


def test_what_a_call_keeps_to_itself_is_right(runner: Runner, tmp_path: Path) -> None:
    result = judge(runner, tmp_path, "claim", WORKER.read_text().replace(CLAIM, HARMLESS + CLAIM))
    assert result.verdict == "right", result
