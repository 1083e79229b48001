"""Queues that break nothing in the plainest sequences, and yet must not be ``valid``."""

import pytest

from fencepost.gate.results import Check, Status
from fencepost.gate.runner import Runner, RunSettings
from tests.check_files import write_check_file
from tests.corpus.libraries import featured, leased
from tests.gate.queues.support import DELAYS, QUICK, check_file

pytestmark = pytest.mark.slow

FIRST_CHECK = Check("guarantees", "only-what-was-put")


@pytest.mark.parametrize(
    ("extra", "gap"),
    [
        ("def nack(queue, ticket): pass", "nack() changes nothing, "),
        ("def release(queue, ticket): queue.run('DELETE FROM jobs WHERE id = -1')", "release() changes nothing, "),
        ("def sweep(queue): pass", "sweep() changes nothing, "),
        (
            "def cancel(queue, job): return queue.run('DELETE FROM jobs WHERE title = 1').rowcount",
            "cancel() changes nothing and raises OperationalError: no such column: title, ",
        ),
    ],
)
@pytest.mark.parametrize("mode", ["DELETE", "WAL"])
def test_a_role_that_never_works_is_a_gap(extra, gap, mode, tmp_path):
    opener = f"def open(path): queue = SweepsInClaim(path); queue.run('PRAGMA journal_mode = {mode}'); return queue"
    with Runner(check_file(tmp_path, leased.SweepsInClaim, extra=f"{extra}\n{opener}"), QUICK) as runner:
        (text,) = runner.run(FIRST_CHECK).gaps
        assert ("stale-nack" in runner.guarantees.tested) == ("nack" not in gap)
    assert text.startswith(f"mine.py:11: {gap}")


def test_a_cancel_may_take_only_jobs_that_are_not_yet_due(tmp_path):
    sql = "DELETE FROM jobs WHERE name = :name AND attempts = 0 AND due > :now"
    cancel = f"def cancel(queue, job): return queue.run({sql!r}, name=job).rowcount"
    with Runner(check_file(tmp_path, featured.Featured, extra=f"{cancel}\n{DELAYS}"), QUICK) as runner:
        assert runner.run(FIRST_CHECK).gaps == []


RELEASES_ALL_ONCE = """
import pathlib
_CALLS = pathlib.Path({path!r})
def claim(queue):
    with _CALLS.open("a") as file:
        if file.write("x") and file.tell() > 600 and not _CALLS.with_suffix(".done").exists():
            if queue.run("UPDATE jobs SET status = 'queued' WHERE status = 'done'").rowcount:
                _CALLS.with_suffix(".done").touch()
    return (job := queue.claim()) and (job.name, job)
"""


def test_a_breach_that_happens_only_once_is_an_error_with_its_calls(tmp_path):
    extra = RELEASES_ALL_ONCE.format(path=str(tmp_path / "calls"))
    with Runner(check_file(tmp_path, leased.Ordinary, extra=extra), QUICK) as runner:
        result = runner.run(Check("guarantees", "ack-is-final"))
    assert result.status is Status.ERROR
    assert "but not when the calls are repeated" in result.message
    assert result.reproducer[0] == "put('a')  # handle 0: None"


def test_leases_begin_at_different_times(tmp_path):
    with Runner(check_file(tmp_path, leased.InheritsTheEarliestEnd), RunSettings(effort=0.2)) as runner:
        assert runner.guarantees.broken == ["holder-accepted", "one-holder"]


IN_WAL_MODE = """
import sqlite3, time, uuid
from fencepost import QueueGuarantees
MODEL = QueueGuarantees()
def open(path):
    db = sqlite3.connect(path, autocommit=True)
    db.execute("PRAGMA journal_mode = WAL")
    db.execute("CREATE TABLE IF NOT EXISTS job (id INTEGER PRIMARY KEY AUTOINCREMENT, body, slip, until)")
    db.autocommit = False
    return db
def _write(db, sql, *values):
    db.execute(sql, values)
    db.commit()
def put(db, job): _write(db, "INSERT INTO job VALUES (NULL, ?, '', 0)", job)
def claim(db):
    rows = db.execute("SELECT body, id FROM job WHERE until <= ? ORDER BY id", [time.time()]).fetchall()
    if not rows:
        return {no_job}
    slip = uuid.uuid4().hex
    _write(db, "UPDATE job SET slip = ?, until = ? WHERE id = ?", slip, time.time() + 60, rows[0][1])
    return rows[0][0], slip
def ack(db, ticket):
    if not db.execute("SELECT 1 FROM job WHERE slip = ?", [ticket]).fetchall():
        return bool({refusal})
    _write(db, "DELETE FROM job WHERE slip = ?", ticket)
    return True
"""


@pytest.mark.parametrize(
    ("no_job", "refusal", "broken"),
    [
        ("db.commit()", "db.commit()", []),
        ("None", "db.commit()", ["no-job-lost"]),
        ("db.commit()", "", ["no-exceptions"]),
    ],
)
def test_a_call_in_vain_that_keeps_its_snapshot_is_found(no_job, refusal, broken, tmp_path):
    with Runner(write_check_file(tmp_path, IN_WAL_MODE.format(no_job=no_job, refusal=refusal)), QUICK) as runner:
        assert runner.guarantees.broken == broken


ON_POSTGRES = """
import psycopg
import fencepost
MODEL = fencepost.QueueGuarantees()
@fencepost.setup
def migrate(url):
    with psycopg.connect(url) as db:
        db.execute("CREATE TABLE jobs (id serial, name text, until timestamptz DEFAULT '-infinity', pid int)")
def open(url): return psycopg.connect(url)
def put(db, job):
    db.execute("INSERT INTO jobs (name) VALUES (%s)", [job])
    db.commit()
def ack(db, ticket):
    db.execute("DELETE FROM jobs WHERE id = %s", [ticket])
    db.commit()
"""


POLLS_IN_THE_SERVER = """
def claim(db):
    first = "SELECT min(id) FROM jobs WHERE until < now()"
    sql = f"UPDATE jobs SET until = now() + interval '60 s' WHERE id = ({first}) RETURNING name, id"
    row = db.execute(sql).fetchone()
    if not row:
        db.execute("SELECT pg_sleep(0.01)")
    db.commit()
    return row
"""


def test_a_claim_that_sleeps_in_the_server_is_searched_on_reused_handles(tmp_path):
    """Without the proxy, the server's clock would stand still, and the claim would hang."""
    with Runner(write_check_file(tmp_path, ON_POSTGRES + POLLS_IN_THE_SERVER), QUICK) as runner:
        result = runner.run(Check("guarantees", "search"))
    assert (result.status, result.reuse_obstacle) == (Status.PASSED, "")


def test_a_driver_that_the_search_lets_bypass_the_proxy_is_not_unseen(tmp_path):
    connect = """
import pg8000.dbapi, urllib.parse
class Connection(pg8000.dbapi.Connection):
    def execute(self, *arguments):
        cursor = self.cursor()
        cursor.execute(*arguments)
        return cursor
def open(url):
    url = urllib.parse.urlsplit(url)
    return Connection(url.username, url.hostname, url.path[1:], url.port, url.password)
"""
    source = ON_POSTGRES + connect + POLLS_IN_THE_SERVER.replace("pg_sleep(0.01)", "1")
    with Runner(write_check_file(tmp_path, source), QUICK) as runner:
        result = runner.run(Check("guarantees", "search"))
    assert (result.status, result.reuse_obstacle, result.unseen_drivers) == (Status.PASSED, "", [])
