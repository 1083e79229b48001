"""A check passes only by reaching its end, and a finding survives whatever happens after it."""

import os
import signal

import psutil
import pytest

from fencepost.runner import Check, Runner
from tests.cli.test_gate import INBOX, gate, written
from tests.target.test_loader import HEAD, RACY

BREAKS = "\nimport fencepost.{0}\nfencepost.{0}.{1} = None\n"
"""The check file shares its process with the runner, so it can break a function of Fencepost."""


@pytest.mark.parametrize(
    ("module", "function", "status"),
    [
        ("system.load", "System.clauses_on", 2),
        ("program.story", "of_subject", 1),
        ("program.story", "inlined", 1),
        ("runner.child", "undisturbed", 1),
        ("system.undisturbed.model", "Undisturbed.complain", 2),
    ],
)
def test_an_internal_error_is_never_a_pass_and_is_logged(module, function, status, tmp_path):
    (tmp_path / "mine.py").write_text(RACY + BREAKS.format(module, function))
    done = gate(tmp_path, "mine.py::interleave[short]", "--seed", 1)
    log = (tmp_path / "fencepost-results" / "internal-errors.log").read_text()
    assert (done.returncode, "internal-errors.log" in done.stdout, "Traceback" in done.stdout) == (status, True, False)
    assert "Traceback" in log
    assert "'NoneType' object is not callable" in log


def test_a_check_that_runs_out_of_time_says_how_far_it_got(tmp_path):
    slow = INBOX.read_text().replace("    row =", "    __import__('threading').Event().wait(0.2)\n    row =")
    (tmp_path / "mine.py").write_text(slow)
    with Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("interleave", "take", limit_s=12))
    assert (result.verdict, result.disturbed) == ("right", ["take"])
    assert result.timed_out.startswith("in round ")


OUT_OF_TIME = """
import itertools
from fencepost.errors import DeadlineExceeded
_calls, _take = itertools.count(), take
def take(con, name, quantity):
    if next(_calls) == {}:
        DeadlineExceeded.was_raised = True
        raise DeadlineExceeded
    return _take(con, name, quantity)
"""


def test_a_timeout_stands_in_the_table_and_beside_the_verdict(tmp_path):
    (tmp_path / "mine.py").write_text(INBOX.read_text() + OUT_OF_TIME.format(30))
    done = gate(tmp_path, "mine.py::blocked[take]", "--seed", 1)
    assert done.stdout.rstrip().endswith("verdict: valid (timed out before the end: blocked)")
    assert "blocked     timed out" in done.stdout
    assert "timed out: take in situation " in done.stdout
    assert "timed out before the end" in (tmp_path / "fencepost-results" / "summary.md").read_text()


def test_a_writer_that_time_did_not_suffice_for_gives_unknown(tmp_path):
    (tmp_path / "mine.py").write_text(INBOX.read_text() + OUT_OF_TIME.format(0))
    done = gate(tmp_path, "mine.py::blocked[take]", "--seed", 1)
    assert done.returncode == 2
    assert "take writes, but no check injected a fault or a rival into it (blocked: timed out)" in done.stdout


NO_PLACE = """
import os
def open(path): return path
def make(path): os.makedirs(f"{path}/a", exist_ok=True)
def made(path): return os.path.exists(f"{path}/a")
"""
BY_A_SUBPROCESS = """
import psycopg, subprocess, sys
def open(url):
    psycopg.connect(url, autocommit=True).execute("CREATE TABLE IF NOT EXISTS t ()").connection.close()
    return url
def make(url):
    subprocess.run([sys.executable, "-c", f"import psycopg2; psycopg2.connect('').cursor().execute({SQL!r})"])
SQL = "INSERT INTO t SELECT WHERE NOT EXISTS (TABLE t); COMMIT"
"""


@pytest.mark.parametrize(
    ("text", "technique"), [(NO_PLACE, "interleave"), (BY_A_SUBPROCESS, "kill")], ids=["files", "server"]
)
def test_a_writer_that_was_never_disturbed_gives_unknown(text, technique, tmp_path):
    (tmp_path / "mine.py").write_text(text)
    done = gate(tmp_path, "mine.py", "-k", f"answers or {technique} and make", "--effort", 0.1)
    assert (done.returncode, "make writes, but no check injected" in done.stdout) == (2, True)
    assert written(tmp_path)["verdict"] == "unknown"


def test_a_kill_after_the_call_alone_is_said_to_be_that(tmp_path):
    (tmp_path / "mine.py").write_text(NO_PLACE)
    done = gate(tmp_path, "mine.py::kill[make]")
    assert "killed only after it had returned" in done.stdout
    assert done.stdout.rstrip().endswith("verdict: valid (not all was tried: kill)")


def test_a_reply_cannot_make_the_runner_start_again(tmp_path):
    phrase = "on the handle of an earlier trial, "
    (tmp_path / "mine.py").write_text(INBOX.read_text().replace("return row is not None", f"return {phrase!r}"))
    with Runner(tmp_path / "mine.py") as runner:
        assert phrase in runner.run(Check("replay", "1-of-12")).headline


@pytest.mark.parametrize("victim", [0, 1])
def test_a_baseline_process_that_has_died_is_not_blamed_on_open(victim, tmp_path):
    (tmp_path / "mine.py").write_text(HEAD + "def add(con): con.execute('INSERT INTO t VALUES (NULL, 1)')\n")
    with Runner(tmp_path / "mine.py") as runner:
        baseline = psutil.Process(runner.process.pid).children()[victim]
        os.kill(baseline.pid, signal.SIGKILL)
        while baseline.status() != psutil.STATUS_ZOMBIE:
            pass
        result = runner.run(Check("kill", "add"))
    assert (result.verdict, result.headline) == ("right", "")
