"""Calls that once broke a guarantee. To run this test, put it in stateful_tests/regressions/."""

from chaos.targets import Worker
from model.calls import Call
from stateful_tests.violations import check_calls


def test_finish_keeps_the_guarantees(worker):
    calls = [
        Call.of("enqueue", event={"id": "a", "qty": 5}, now_ms=0, ttl_ms=3, max_attempts=2),
        Call.of("claim", owner="v", now_ms=0, lease_ms=1, killed_at="after-commit"),
        Call.of(
            "finish",
            ticket={"id": "a", "qty": 5, "owner": "v", "token": 1, "attempt": 1, "lease_until": 1},
            outcome="retry",
            now_ms=1,
            delay_ms=0,
        ),
    ]
    check_calls(Worker, worker, calls)
