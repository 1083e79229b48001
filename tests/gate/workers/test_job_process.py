"""The process of a job dies alone, and no successor starts while the main process lives."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from fencepost.gate.workers.events import WorkerEvent
from tests.gate.techniques.support import check_source
from tests.gate.workers.check_files import SQLITE_QUEUE

pytestmark = pytest.mark.slow

IN_THE_JOB = Check(WorkerEvent.KILLED.value, "the start of job a #1")

FORKING_WORKER = """
import os

def run(sql):
    con = connect()
    rows = con.execute(sql).fetchall()
    con.close()  # a connection must not cross a fork
    return rows

def worker():
    run("UPDATE jobs SET status = 'new' WHERE status = 'taken'")
    first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
    while True:
        for id, name in run(f"UPDATE jobs SET status = 'taken' WHERE id = {{first}} RETURNING id, name"):
            if os.fork() == 0:
                did(name)
                run(f"UPDATE jobs SET status = 'done' WHERE id = {{id}}")
                os._exit(0)
            if os.wait()[1]:
                {after_a_death}
        time.sleep(0.05)
"""
RELEASES = """run(f"UPDATE jobs SET status = 'new' WHERE id = {id}")"""


def check(directory, after_a_death, options=""):
    return check_source(
        directory, SQLITE_QUEUE + FORKING_WORKER.format(after_a_death=after_a_death) + options, IN_THE_JOB
    )


@pytest.mark.parametrize(
    ("after_a_death", "options"),
    [
        pytest.param(RELEASES, "", id="releases the job"),
        pytest.param(f"time.sleep(300); {RELEASES}", "", id="releases it late"),
        pytest.param("sys.exit(1)", "", id="exits"),
        pytest.param("pass", 'PROMISE = {"killed": "at most once"}', id="may lose the job"),
    ],
)
def test_a_worker_that_copes_passes_both_kinds_of_kill(after_a_death, options, tmp_path):
    result = check(tmp_path, after_a_death, options)
    assert result.status is Status.PASSED, result.message
    assert sum(result.stats.values()) == 2


@pytest.mark.parametrize(
    ("after_a_death", "kind", "consequence"),
    [
        pytest.param("pass", Kind.JOB_DELAYED, "job 'a' is stuck until the worker exits", id="ignores it"),
        pytest.param("""run(f"DELETE FROM jobs WHERE id = {id}")""", Kind.JOB_LOST, "job 'a' is lost", id="drops it"),
    ],
)
def test_recovery_at_the_start_does_not_excuse_a_worker(after_a_death, kind, consequence, tmp_path):
    result = check(tmp_path, after_a_death)
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, kind)
    assert result.message == f"{consequence} if only the job's process is killed while running the job"
    assert any("deployment.kill_process(worker)" in line for line in result.reproducer)


def test_a_worker_that_may_lose_the_job_must_still_take_others(tmp_path):
    result = check(tmp_path, "time.sleep(1e8)", 'PROMISE = {"killed": "at most once"}')
    diagnostic = result.finding.diagnostic
    assert (diagnostic.kind, result.finding.reproduction) == (Kind.WORKER_STALLED, Reproduction.CONFIRMED)
    assert "notice when a child process dies" in diagnostic.help
