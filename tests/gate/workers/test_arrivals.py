"""A job must run, and run once, whenever it is enqueued."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.corpus import source_of
from tests.gate.techniques.support import replace_once
from tests.gate.workers.check_files import LEASING_WORKER, MARKING_WORKER, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow

EARLY_JOBS = Check("enqueued", "before the worker starts")
IDLE_WORKERS = Check("enqueued", "idle workers")

ONLY_LISTENS = """
PROMISE = "at most once"
def worker():
    for job in messages(listen()): did(job)
"""


def results_of_enqueued(directory, source):
    with runner_for(directory, source) as runner:
        return {check.part: runner.run(check) for check in runner.checks if check.technique == "enqueued"}


def test_a_worker_that_only_listens_gets_a_verdict(tmp_path):
    with runner_for(tmp_path, source_of("workers/listener") + ONLY_LISTENS) as runner:
        results = {check: runner.run(check) for check in runner.checks}
    early, idle = results.pop(EARLY_JOBS), results.pop(IDLE_WORKERS)
    assert (early.status, early.finding.diagnostic.kind) == (Status.WARNING, Kind.JOB_LOST)
    assert (idle.status, idle.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_DUPLICATED)
    assert idle.finding.reproduction is Reproduction.CONFIRMED
    assert {(result.status, result.is_applicable) for result in results.values()} == {(Status.SKIPPED, True)}


def test_no_job_can_arrive_while_the_worker_locks_the_producer_out(tmp_path):
    queue = replace_once(SQLITE_QUEUE, "isolation_level=None", "isolation_level=None, timeout=0")
    worker = replace_once(
        MARKING_WORKER, "time.sleep(0.05)", 'con.execute("BEGIN IMMEDIATE"); con.commit(); time.sleep(1e8)'
    )
    with runner_for(tmp_path, queue + worker) as runner:
        result = runner.run(Check("enqueued", "BEGIN IMMEDIATE #1"))
    assert (result.status, result.is_applicable) == (Status.SKIPPED, False)


def test_a_worker_may_exit_when_it_finds_no_job(tmp_path):
    results = results_of_enqueued(tmp_path, SQLITE_QUEUE + LEASING_WORKER)
    idle = results.pop("idle workers")
    assert (idle.status, idle.is_applicable) == (Status.SKIPPED, False)
    assert {result.status for result in results.values()} == {Status.PASSED}
