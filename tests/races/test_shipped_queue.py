"""The gate stops three concurrent claims on PostgreSQL at a preemption bound. This explores all of their schedules."""

from contextlib import ExitStack, closing
from functools import partial

import pytest

import fencepost
from fencepost import worker_postgres


@pytest.mark.slow
def test_exactly_one_of_three_concurrent_claims_gets_the_job():
    with fencepost.postgres() as url, ExitStack() as stack:
        connections = [stack.enter_context(closing(worker_postgres.open_queue(url))) for _ in range(3)]
        worker_postgres.enqueue(connections[0], {"id": "a", "qty": 1}, now_ms=0, ttl_ms=60_000)
        claims = [partial(worker_postgres.claim, each, f"w{number}", 1) for number, each in enumerate(connections)]
        report = fencepost.race(*claims, check=lambda a, b, c: [a, b, c].count(None) == 2, budget=10_000)
    assert report.complete
