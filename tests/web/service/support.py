"""Handwritten jobs and units, and the means to drive a coordinator without any examiner."""

import random
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any
from unittest import mock

from fencepost.storage.sql.summary import Verb
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.jobs import Await, Goal, IsWanted, JobState, OpenNote, ReplayJob
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.recordings import OrmName, RecordedUnit, Snapshot
from fencepost.web.data.results import Results
from fencepost.web.data.traced import TracedUnit
from fencepost.web.data.writes import Use
from fencepost.web.service import pool as pools
from fencepost.web.service.coordinator import Coordinator


def job_for(
    *endpoints: str, features: Iterable[object] | None = None, is_partner: bool = False, **details: Any
) -> ReplayJob:
    requests = [
        RecordedUnit(
            endpoint=name, test="", code="200", orm=OrmName.DJANGO, snapshot=Snapshot({}), is_partner=is_partner
        )
        for name in endpoints
    ]
    return ReplayJob(requests=requests, features=frozenset(features or [endpoints]), **details)


def submit(coordinator: Coordinator, *endpoints: str, checkpoints: Sequence[Any] = (), **details: Any) -> None:
    job = job_for(*endpoints, **details)
    if coordinator.is_wanted(IsWanted(job.features, job.endpoint)):
        coordinator.add(job, checkpoints)


def advance(coordinator: Coordinator, *, examiner: int = 0, stages: int = 1, failing: Collection[str] = ()) -> str:
    """Run one stage, and return the endpoint of its job."""
    taken = coordinator.take(examiner)
    state = JobState(is_examined=True, is_finished=taken.stages + 1 == stages or taken.job.is_pair)
    if taken.job.endpoint in failing:
        state = JobState()
        state.fail(taken.job, NotExamined("fails"))
    coordinator.put_back(taken, state)
    return taken.job.endpoint


def is_reached(coordinator: Coordinator, goal: Goal) -> bool:
    return coordinator.wait(Await(goal, timeout_s=0)).may_go_on


def drain(coordinator: Coordinator, **details: Any) -> list[str]:
    order = []
    while not is_reached(coordinator, Goal.END):
        order.append(advance(coordinator, **details))
    return order


def obstacles(results: Results) -> dict[str, list[str]]:
    return {name: list(map(str, endpoint.obstacles)) for name, endpoint in results.endpoints.items()}


def offer(coordinator: Coordinator, endpoint: str, tables: Iterable[str]) -> mock.Mock:
    """Return the checkpoint of a new reader."""
    checkpoint = mock.Mock()
    coordinator.add_reader(replace(job_for(endpoint).requests[0], used_tables=frozenset(tables)), checkpoint)
    return checkpoint


def note_of(name: str) -> OpenNote:
    """Return a note about the table that the name of its endpoint begins with."""
    return OpenNote(
        has_right_row_count=False,
        cause=(name[0],),
        requests=(("", name, 1),),
        tables=frozenset(name[0]),
        asked=frozenset(),
    )


def reviews_of(coordinator: Coordinator) -> dict[str, list[str]]:
    """Run the jobs, each with a note, and return the readers that they get."""
    readers = {}
    while not is_reached(coordinator, Goal.END):
        taken = coordinator.take(0)
        name = taken.job.endpoint
        if taken.review:
            readers[name] = [reader.endpoint for reader in taken.review.readers]
        coordinator.put_back(taken, JobState(is_examined=True, is_finished=name in readers, open_notes=[note_of(name)]))
    return readers


def unit(
    test: str,
    updates: str = "",
    reads: str = "",
    *,
    endpoint: str | None = None,
    lines: tuple[object, ...] | None = None,
    **details: Any,
) -> TracedUnit:
    """Each letter is a table."""
    endpoint = endpoint or f"POST /{test}"
    writes = frozenset(Use(Verb.UPDATE, table, lines or (endpoint,)) for table in updates)
    defaults = {"is_affected": False, "may_be_partner": bool(updates), "may_be_reader": not updates}
    tables = frozenset(updates + reads)
    return TracedUnit(
        test=test, endpoint=endpoint, path=(endpoint, writes), writes=writes, tables=tables, **defaults | details
    )


def run_suite(
    seed: int, options: Any, after_test: Callable[[Coordinator], object] = lambda _coordinator: None
) -> tuple[list[str], Results]:
    """Submit requests with random footprints, and return the pairs that are raced, and the results."""
    rng = random.Random(seed)
    coordinator = Coordinator(options)
    pairs = []

    def finish_jobs() -> None:
        while not is_reached(coordinator, Goal.END):
            taken = coordinator.take(0)
            footprint = None
            if taken.job.is_pair:
                pairs.append(" with ".join(request.endpoint for request in taken.job.requests))
            else:
                tables = rng.sample("abcdef", 2)
                footprint = Footprint(read=frozenset(tables), changed=frozenset((table, "x") for table in tables))
            coordinator.put_back(taken, JobState(is_examined=True, is_finished=True, footprint=footprint))

    with mock.patch.object(pools, "MAX_MEMBERS", 6):
        for number in range(16):
            submit(coordinator, str(number), checkpoints=[mock.Mock()])
            finish_jobs()
            after_test(coordinator)
        coordinator.note_end_of_tests()
        finish_jobs()
    return pairs, coordinator.results()
