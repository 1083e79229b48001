"""A job whose ``put`` returns must run, even if its producer was paused while others went on."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import replace_once
from tests.gate.workers.check_files import MARKING_WORKER, REDIS_QUEUE, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow

CURSOR = """
import time, psycopg
from fencepost import did

def make():
    psycopg.connect(autocommit=True).execute(
        "CREATE TABLE events (id serial, job text); CREATE TABLE cursor AS SELECT 0 AS id"
    )

def put(job):
    with psycopg.connect() as db:
        db.execute("INSERT INTO events (job) VALUES (%s)", [job])

def worker():
    db = psycopg.connect(autocommit=True)
    while True:
        for id, job in db.execute("SELECT * FROM events WHERE id > (SELECT id FROM cursor) ORDER BY id").fetchall():
            did(job)
            db.execute("UPDATE cursor SET id = %s", [id])
        time.sleep(0.1)
"""
AFTER_INSERT = Check("enqueued", "put paused at INSERT INTO events job #1")

HALF_A_JOB = """
def put(job):
    connect().rpush("jobs", job)
    connect().set(f"payload:{job}", job)

def worker():
    queue = connect()
    while True:
        if (entry := queue.blpop("jobs", timeout=1)) and (job := queue.get(f"payload:{entry[1]}")):
            did(job)
"""


def paused_puts(runner):
    return [check for check in runner.checks if check.part.startswith("put paused")]


def test_a_cursor_passes_a_row_that_commits_late(tmp_path):
    with runner_for(tmp_path, CURSOR) as runner:
        assert paused_puts(runner) == [AFTER_INSERT]
        result = runner.run(AFTER_INSERT)
    diagnostic = result.finding.diagnostic
    assert result.message == (
        "job 'e' is lost if its producer is paused just after executing INSERT, while another job is enqueued"
    )
    assert (diagnostic.location.function, diagnostic.actors) == ("put", ["producer 1", "producer 2", "worker 1"])
    texts = [entry.text for entry in diagnostic.timeline]
    story = ["put('e')", "paused by SIGSTOP", "put('f')", "completes job 'f'", "resumes"]
    assert [text for text in texts if text in story] == story
    assert "cursor" in diagnostic.help
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_the_pause_lasts_until_a_worker_that_polls_rarely_has_looked(tmp_path):
    with runner_for(tmp_path, replace_once(CURSOR, "sleep(0.1)", "sleep(60)")) as runner:
        assert runner.run(AFTER_INSERT).finding.diagnostic.kind is Kind.JOB_LOST


@pytest.mark.parametrize("lock", ["LOCK events IN EXCLUSIVE MODE", "LOCK events IN EXCLUSIVE MODE NOWAIT"])
def test_a_second_producer_may_wait_or_fail(tmp_path, lock):
    source = replace_once(CURSOR, "as db:\n", f"as db:\n        db.execute({lock!r})\n")
    with runner_for(tmp_path, source) as runner:
        result = runner.run(AFTER_INSERT)
    assert result.status is Status.PASSED, result.message


def test_a_job_that_is_announced_before_it_is_written_needs_no_second_producer(tmp_path):
    with runner_for(tmp_path, REDIS_QUEUE + HALF_A_JOB) as runner:
        [check] = paused_puts(runner)
        result = runner.run(check)
    diagnostic = result.finding.diagnostic
    assert result.message == "job 'e' is lost if its producer is paused just after sending RPUSH"
    assert "GET payload:e" in [entry.text for entry in diagnostic.timeline]
    assert "announce it last" in diagnostic.help
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_the_pause_is_not_blamed_if_the_worker_ignores_all_later_jobs(tmp_path):
    with runner_for(tmp_path, replace_once(CURSOR, "sleep(0.1)", "sleep(1e8)")) as runner:
        result = runner.run(AFTER_INSERT)
    assert result.status is Status.PASSED, result.message


def test_a_put_with_a_single_write_adds_no_check(tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + MARKING_WORKER) as runner:
        assert paused_puts(runner) == []
