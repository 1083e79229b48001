"""A check passes only by reaching its end, and a finding survives whatever happens after it."""

import os
import signal

import psutil
import pytest

from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import COUNTERS, RACY, write_check_file
from tests.cli.helpers import INBOX, gate, result_file, written

pytestmark = pytest.mark.slow

BREAK_FUNCTION = "\nimport fencepost.{0}\nfencepost.{0}.{1} = None\n"
"""The check file shares its process with the runner, so it can break a function of Fencepost."""


@pytest.mark.parametrize(
    ("module", "function", "status"),
    [
        ("gate.target.target", "Target.clauses_on", 2),
        ("gate.reproducer.writer", "_write", 1),
        ("findings.formatting", "_with_wrapped_comments", 1),
        ("gate.runner.confirmation", "RecorderSettings", 1),
        ("gate.runner.check_job", "without_faults", 1),
        ("gate.inference.inferred", "InferredModel.require_useful_calls", 2),
    ],
)
def test_an_internal_error_is_never_a_pass_and_is_logged(module, function, status, tmp_path):
    write_check_file(tmp_path, RACY + BREAK_FUNCTION.format(module, function))
    process = gate(tmp_path, "mine.py::interleave[short]", "--seed", 1)
    log = result_file(tmp_path, "internal-errors.log")
    assert process.returncode == status
    assert "internal-errors.log" in process.stdout
    assert "Traceback" not in process.stdout
    assert "Traceback" in log
    assert "'NoneType' object is not callable" in log


WITHOUT_FAILPOINTS = """
import os
def open(path): return path
def make(path): os.makedirs(f"{path}/a", exist_ok=True)
def made(path): return os.path.exists(f"{path}/a")
"""
WRITES_IN_A_SUBPROCESS = """
import psycopg, subprocess, sys
def open(url):
    psycopg.connect(url, autocommit=True).execute("CREATE TABLE IF NOT EXISTS t ()").connection.close()
    return url
def make(url):
    subprocess.run([sys.executable, "-c", f"import psycopg2; psycopg2.connect('').cursor().execute({SQL!r})"])
SQL = "INSERT INTO t SELECT WHERE NOT EXISTS (TABLE t); COMMIT"
"""


@pytest.mark.parametrize(
    ("text", "technique"),
    [(WITHOUT_FAILPOINTS, "interleave"), (WRITES_IN_A_SUBPROCESS, "kill")],
    ids=["files", "server"],
)
def test_a_writer_that_was_never_tested_with_a_fault_gives_unknown(text, technique, tmp_path):
    write_check_file(tmp_path, text)
    process = gate(tmp_path, "mine.py", "-k", f"answers or {technique} and make", "--effort", 0.1)
    assert process.returncode == 2
    assert "make() writes, but was never tested with a fault" in process.stdout
    assert written(tmp_path)["verdict"] == "unknown"


def test_killing_only_after_the_call_is_reported_as_a_caveat(tmp_path):
    write_check_file(tmp_path, WITHOUT_FAILPOINTS)
    process = gate(tmp_path, "mine.py::kill[make]")
    assert "skipped make (the call has no failpoint, so" in process.stdout
    assert process.stdout.rstrip().endswith("verdict: valid (not all was tried: part of kill)")


def test_what_does_not_apply_is_no_caveat(tmp_path):
    write_check_file(tmp_path, WITHOUT_FAILPOINTS)
    checks = [Check("blocked", "make"), Check("interleave", "made"), Check("interleave", "make")]
    with Runner(tmp_path / "mine.py") as runner:
        results = [runner.run(check) for check in checks]
    assert [result.status for result in results] == [Status.SKIPPED] * 3
    assert [result.is_applicable for result in results] == [False, False, True]


def test_the_text_of_a_result_cannot_make_the_runner_retry(tmp_path):
    phrase = "on the handle of an earlier trial, "
    write_check_file(tmp_path, INBOX.read_text().replace("return row is not None", f"return {phrase!r}"))
    with Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("replay", "1-of-12"))
    assert result.finding.diagnostic.difference.actual == repr(phrase)


@pytest.mark.parametrize("victim", [0, 1])
def test_a_baseline_process_that_has_died_is_not_blamed_on_open(victim, tmp_path):
    write_check_file(tmp_path, COUNTERS + "def add(con): con.execute('INSERT INTO t VALUES (NULL, 1)')\n")
    with Runner(tmp_path / "mine.py") as runner:
        baseline = psutil.Process(runner.process.pid).children()[victim]
        os.kill(baseline.pid, signal.SIGKILL)
        while baseline.status() != psutil.STATUS_ZOMBIE:
            pass
        result = runner.run(Check("kill", "add"))
    assert result.status is Status.PASSED
