"""Calls in which a program once differed from its model. To run this test, put it in stateful_tests/regressions/."""

import pytest

from chaos.process import kill_at
from chaos.targets import RealCall, Worker
from model import worker as model
from stateful_tests.scenarios import run_sql, write_rows
from stateful_tests.support import Returning, assert_same


def test_claim_matches_the_model(worker, path):
    con = worker.open_queue(str(path))
    try:
        initial = model.State(jobs=(model.Job(1, "a", 5, "dead", 1, 2, 1, 0, 9, None, None, "permanent"),), redrives=())
        write_rows(path, initial)
        con.close()
        kill_at("after-audit", Worker.of(worker), path, RealCall("redrive", "a", now_ms=0, ttl_ms=9, note="why"))
        con = worker.open_queue(str(path))
        worker.redrive(con, "a", now_ms=0, ttl_ms=9, note="why")
        with pytest.raises(worker.Conflict):
            worker.enqueue(con, {"id": "a", "qty": 6}, now_ms=0, ttl_ms=9, max_attempts=2)
        con.close()
        con = worker.open_queue(str(path))
        run_sql(path, "UPDATE jobs SET deadline = 8 WHERE id = 'a'")
        worker.run_once(con, "v", clock=Returning(0, 0), send=Returning(worker.Retryable), jitter=0.02, lease_ms=2)
        result = worker.claim(con, "v", now_ms=2, lease_ms=2)
        assert_same(result, {"id": "a", "qty": 5, "owner": "v", "token": 3, "attempt": 2, "lease_until": 4}, "claim()")
        assert not con.in_transaction
        expected = model.State(
            jobs=(model.Job(1, "a", 5, "leased", 2, 2, 3, 2, 8, "v", 4, None),),
            redrives=(model.Audit(1, "a", 1, 0, "why"),),
        )
        assert_same(Worker.read_committed(path), expected, "rows")
    finally:
        con.close()
