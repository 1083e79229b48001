"""Each technique finds the bug that it is for, and nothing in a correct worker."""

import re
from pathlib import Path

import pytest

from fencepost.gate.runner import Runner, Status
from tests.gate.workers.check_files import (
    LEASING_WORKER,
    MARKING_WORKER,
    REDIS_QUEUE,
    SQLITE_QUEUE,
    run_fencepost,
)

pytestmark = pytest.mark.slow

SHIPPED_LOOP = Path(__file__).parents[3] / "examples" / "worker_loop.py"


FORGETFUL_WORKER = """
def worker():
    queue = connect()
    mine = f"of {os.getpid()}"
    for key in queue.keys("of *"):
        if not psutil.pid_exists(int(key[3:])):
            queue.lmove(key, "jobs")
    while True:
        try:
            if job := queue.blmove("jobs", mine, timeout=1):
                did(job)
                queue.rpop(mine)
        except redis.ConnectionError:
            pass
"""


def test_a_job_that_a_running_worker_has_forgotten_is_delayed(tmp_path):
    check = "mine.py::unanswered[BLMOVE jobs of LEFT #1]"
    outcome = run_fencepost(tmp_path, REDIS_QUEUE + FORGETFUL_WORKER, "gate", check)
    assert "job 'a' is stuck until the worker exits if the connection breaks" in outcome.output


def test_a_leftover_is_a_warning_that_is_shown_once(tmp_path):
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + MARKING_WORKER, "gate", "mine.py", "-k", "killed and did")
    assert outcome.status == 0, outcome.output
    assert outcome.output.count("warning[leftover-data]: a completed job is still stored") == 1, outcome.output


@pytest.mark.parametrize(
    ("check", "status", "expected"),
    [
        ("killed[UPDATE jobs SET status #1]", 0, "1 fault injected"),  # no default check: nothing is written yet
        ("killed[COMMIT #9]", 2, "unknown check `killed[COMMIT #9]` (available: killed["),
        ("limited[did a #1]", 2, "this technique does not apply to this failpoint"),
        ("unanswered[did a #1]", 2, "this technique does not apply to this failpoint"),
    ],
)
def test_any_failpoint_can_be_selected_by_name(check, status, expected, tmp_path):
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + LEASING_WORKER, "gate", f"mine.py::{check}")
    assert outcome.status == status, outcome.output
    assert expected in outcome.output


def test_the_shipped_loop_passes():
    with Runner(SHIPPED_LOOP) as runner:
        checks = [check for check in runner.checks if check.technique == "together" or "COMMIT" in check.part]
        results = [runner.run(check) for check in checks]
    assert {check.technique for check in checks} == {"killed", "stopped", "held_up", "together"}
    assert {(result.status, result.message) for result in results} == {(Status.PASSED, "")}
    assert all(result.stats.tried_anything for result in results)


def test_chaos_stops_the_shipped_loop(tmp_path):
    arguments = ["chaos", "mine.py", "--minutes=0.01", "--technique=stopped"]
    outcome = run_fencepost(tmp_path, SHIPPED_LOOP.read_text(), *arguments)
    assert outcome.status == 0, outcome.output
    assert re.search(r"stopped +passed .* injected", outcome.output), outcome.output
