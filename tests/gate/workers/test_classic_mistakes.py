"""The classic mistakes of a lease queue, mostly in whole workers. Each is one change to a correct twin."""

from typing import NamedTuple

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import assert_passed, check_source, replace_once
from tests.gate.workers.lease_queues import ASYNC_ORDERS, POSTGRES_WORKER, REDIS_WORKER, SQLITE_WORKER, SWEPT_JOB

STALE_FAILURE = Check("held_up", "a failed job")
STALE_SUCCESS = Check("held_up", "the start of job a #1")


class Mistake(NamedTuple):
    twin: str
    correct: str
    wrong: str
    check: Check
    kind: Kind

    @property
    def source(self):
        return replace_once(self.twin, self.correct, self.wrong)


MISTAKES = {
    "a claim that is not atomic": Mistake(
        ASYNC_ORDERS,
        'return con.execute(f"DELETE FROM orders WHERE rowid = ({oldest}) RETURNING dish").fetchall()',
        """rows = con.execute(f"SELECT rowid, dish FROM orders WHERE rowid = ({oldest})").fetchall()
    con.executemany("DELETE FROM orders WHERE rowid = ? AND dish = ?", rows)
    return [dish for _, dish in rows]""",
        Check("interleave", "claim", seed=1),
        Kind.CHECK_THEN_ACT,
    ),
    "no fence": Mistake(
        REDIS_WORKER, "redis.call('HGET', 'tokens', ARGV[1]) ~= ARGV[2]", "false", STALE_FAILURE, Kind.STALE_WRITE
    ),
    "a fence by owner": Mistake(POSTGRES_WORKER, "token = {token}", "owner = 'host'", STALE_FAILURE, Kind.STALE_WRITE),
    "a fence by status": Mistake(
        SQLITE_WORKER, "token = {token}", "state = 'running'", STALE_FAILURE, Kind.STALE_WRITE
    ),
    "a heartbeat that revives an expired lease": Mistake(
        SWEPT_JOB,
        "until = ? WHERE {held}",
        "until = ? WHERE state != 'done'",
        Check("interleave", "heartbeat"),
        Kind.CHECK_THEN_ACT,
    ),
    "a sweeper that revives a finished job": Mistake(
        SWEPT_JOB,
        "'new' WHERE {expired}",
        "'new' WHERE {expired} OR state = 'done'",
        Check("interleave", "sweep"),
        Kind.CHECK_THEN_ACT,
    ),
    "an acknowledgment before the work": Mistake(
        REDIS_WORKER,
        "did(lease[0])",
        'queue.zrem("due", lease[0]); did(lease[0])',
        Check("killed", "the start of job a #1"),
        Kind.JOB_LOST,
    ),
    "a retry that is lost in a crash": Mistake(
        POSTGRES_WORKER.replace("ATTEMPTS = 2", "ATTEMPTS = 3"),
        'state = "new" if',
        """_run(f"UPDATE jobs SET state = 'retrying' WHERE {held}"); state = "new" if""",
        Check("killed", "a failed job"),
        Kind.JOB_LOST,
    ),
}
FENCED_BY_STATUS = MISTAKES["a fence by status"].source
each_mistake = pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)


@pytest.mark.slow
@each_mistake
def test_the_mistake_is_found(tmp_path, mistake):
    result = check_source(tmp_path, mistake.source, mistake.check)
    assert result.status is Status.FAILED, result.message
    assert result.finding.diagnostic.kind is mistake.kind
    assert not result.finding.is_contradicted


@pytest.mark.slow
@each_mistake
def test_its_twin_passes(tmp_path, mistake):
    assert_passed(check_source(tmp_path, mistake.twin, mistake.check))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "status"),
    [
        pytest.param("ATTEMPTS = 2", "ATTEMPTS = 1", Status.FAILED, id="no retry"),
        pytest.param("ATTEMPTS = 2", "ATTEMPTS = 10**9", Status.WARNING, id="endless retries"),
        pytest.param(
            'state = "new" if',
            '_run(f"UPDATE jobs SET until = until + 1 WHERE {held}"); state = "new" if',
            Status.FAILED,
            id="a heartbeat comes first",
        ),
        pytest.param("NULL WHERE {held}", "NULL WHERE name = '{job}'", Status.PASSED, id="a success always counts"),
    ],
)
def test_a_stale_failure_is_an_error_only_where_it_does_harm(tmp_path, old, new, status):
    result = check_source(tmp_path, replace_once(FENCED_BY_STATUS, old, new), STALE_FAILURE)
    assert result.status is status, result.message


@pytest.mark.slow
def test_a_stale_success_leaves_the_result_of_a_success(tmp_path):
    assert_passed(check_source(tmp_path, FENCED_BY_STATUS, STALE_SUCCESS))
    broker = replace_once(FENCED_BY_STATUS, "UPDATE jobs SET state = 'done', owner = NULL", "DELETE FROM jobs")
    assert_passed(check_source(tmp_path, broker, STALE_SUCCESS))


@pytest.mark.slow
def test_the_short_lease_of_a_paused_successor_does_not_expire(tmp_path):
    source = replace_once(SQLITE_WORKER, "time.time() + 60", "time.time() + 1")
    assert_passed(check_source(tmp_path, source, STALE_SUCCESS))
