"""After a broken connection, a worker must take new jobs, or exit."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.workers.check_files import REDIS_QUEUE, runner_for

RETRYING_WORKER = """
def worker():
    queue = connect()
    while {keeps_fetching}:
        try:
            if job := queue.lindex("jobs", 0):
                did(job)
                queue.lrem("jobs", 1, job)
            else:
                time.sleep(1)
        except redis.ConnectionError:
            time.sleep({backoff_s})
    time.sleep(1e8)
"""

LISTENING_WORKER = """
import select, psycopg2
from fencepost import did

def connect():
    con = psycopg2.connect("")
    con.autocommit = True
    return con

def make():
    connect().cursor().execute("CREATE TABLE jobs (name text)")

def put(job):
    connect().cursor().execute("INSERT INTO jobs VALUES (%s); NOTIFY jobs", [job])

def listen():
    listener = connect()
    listener.cursor().execute("LISTEN jobs")
    return listener

def worker():
    listener = listen()
    cursor = connect().cursor()
    while True:
        try:
            cursor.execute("SELECT name FROM jobs ORDER BY name")
            for (job,) in cursor.fetchall():
                did(job)
                cursor.execute("DELETE FROM jobs WHERE name = %s", [job])
            select.select([listener], [], [])
            listener.poll()
        except psycopg2.Error:
            listener = {new_listener}()
            cursor = connect().cursor()
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keeps_fetching", "backoff_s"),
    [pytest.param("True", 300, id="long back-off"), pytest.param("queue.llen('jobs')", 0, id="stops by design")],
)
def test_a_worker_is_not_blamed_for_a_pause(keeps_fetching, backoff_s, tmp_path):
    worker = RETRYING_WORKER.format(keeps_fetching=keeps_fetching, backoff_s=backoff_s)
    with runner_for(tmp_path, REDIS_QUEUE + worker) as runner:
        result = runner.run(Check("unanswered", "LREM jobs b #1"))
    assert result.status is Status.PASSED, result.message


@pytest.mark.slow
def test_a_worker_that_does_not_listen_again_has_stalled(tmp_path):
    with runner_for(tmp_path, LISTENING_WORKER.format(new_listener="connect")) as runner:
        assert ("unanswered", "LISTEN jobs #1") in {(check.technique, check.part) for check in runner.checks}
        result = runner.run(Check("unanswered", "DELETE FROM jobs WHERE #1"))
    diagnostic = result.finding.diagnostic
    assert (result.status, diagnostic.kind) == (Status.FAILED, Kind.WORKER_STALLED)
    assert "had executed LISTEN jobs broke" in diagnostic.notes[0]
    assert "subscribe again" in diagnostic.help
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_a_worker_that_listens_again_passes(tmp_path):
    with runner_for(tmp_path, LISTENING_WORKER.format(new_listener="listen")) as runner:
        result = runner.run(Check("unanswered", "DELETE FROM jobs WHERE #1"))
    assert result.status is Status.PASSED, result.message
