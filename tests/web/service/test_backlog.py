"""Which jobs the service has examined, in which order, and when the tests wait."""

import contextlib
import random
from dataclasses import replace
from itertools import permutations
from unittest import mock

import pytest

from fencepost.web.data.channel import Channel
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.jobs import Await, Goal, IsWanted, Job, JobState, OpenNote
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.options import Options
from fencepost.web.data.recordings import OrmName, RecordedUnit, Snapshot
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.service import backlog as backlogs
from fencepost.web.service import readers
from fencepost.web.service.backlog import CUT_SHORT, NOT_REACHED, PASSED_OVER, Backlog
from fencepost.web.service.deduplication import MAX_ATTEMPTS

pytestmark = pytest.mark.unit


def job_for(*endpoints, features=None, is_partner=False, **details):
    requests = [
        RecordedUnit(
            endpoint=name, test="", code="200", orm=OrmName.DJANGO, snapshot=Snapshot({}), is_partner=is_partner
        )
        for name in endpoints
    ]
    return Job(requests=requests, features=frozenset(features or [endpoints]), **details)


def submit(backlog, *endpoints, checkpoints=(), **details):
    job = job_for(*endpoints, **details)
    if backlog.is_wanted(IsWanted(job.features, job.endpoint)):
        backlog.add(job, checkpoints)


def advance(backlog, *, examiner=0, stages=1, failing=()):
    """Run one stage, and return the endpoint of its job."""
    taken = backlog.take(examiner)
    state = JobState(is_examined=True, is_finished=taken.stages + 1 == stages or taken.job.is_pair)
    if taken.job.endpoint in failing:
        state = JobState()
        state.fail(taken.job, NotExamined("fails"))
    backlog.put_back(taken, state)
    return taken.job.endpoint


def is_reached(backlog, goal):
    return backlog.wait(Await(goal, timeout_s=0)).may_go_on


def drain(backlog, **details):
    order = []
    while not is_reached(backlog, Goal.END):
        order.append(advance(backlog, **details))
    return order


def obstacles(results):
    return {name: list(map(str, endpoint.obstacles)) for name, endpoint in results.endpoints.items()}


def test_each_request_has_a_stage_before_any_has_two_and_fixtures_come_last():
    backlog = Backlog(Options())
    submit(backlog, "fixture", is_set_up=True)
    submit(backlog, "pair", "a")
    submit(backlog, "a")
    submit(backlog, "b")
    assert drain(backlog, stages=2) == ["a", "b", "fixture", "pair", "a", "b", "fixture"]


def test_partners_are_replayed_only_if_an_affected_request_may_need_them():
    for affected, expected in [([], []), (["edited"], ["edited", "partner"])]:
        backlog = Backlog(Options())
        submit(backlog, "partner", is_partner=True, checkpoints=[mock.Mock()])
        submit(backlog, "variant", is_partner=True, is_variant=True)
        for endpoint in affected:
            submit(backlog, endpoint, checkpoints=[mock.Mock()])
        backlog.note_end_of_tests()
        assert drain(backlog) == expected


def test_partners_do_not_hold_up_the_tests_and_wait_only_while_the_pool_would_keep_them():
    backlog = Backlog(Options())
    for number in range(backlogs.POOL_SIZE):
        submit(backlog, str(number), is_partner=True, checkpoints=[mock.Mock()])
    assert is_reached(backlog, Goal.ROOM)
    submit(backlog, "one more", is_partner=True, checkpoints=[mock.Mock()])
    assert advance(backlog) == "0"


def test_a_partner_stands_in_for_a_later_request_as_it_does_in_a_full_run():
    backlog = Backlog(Options())
    backlog.add_results(Results(endpoints={"a": EndpointResult(writing_requests=1)}))
    submit(backlog, "a", is_partner=True, checkpoints=[mock.Mock()])
    submit(backlog, "a")
    backlog.note_end_of_tests()
    assert drain(backlog) == []
    assert (backlog.results().endpoints, backlog.results().edits.unaffected) == ({}, {"a"})


@pytest.mark.parametrize("lags_behind", [False, True])
def test_the_pool_learns_of_requests_and_pairs_in_the_order_of_the_tests(monkeypatch, lags_behind):
    pool = mock.MagicMock()
    monkeypatch.setattr(backlogs, "Pool", lambda _limit: pool)
    backlog = Backlog(Options())

    def survey():
        backlog.put_back(backlog.take(0), JobState(is_examined=True, is_finished=True, footprint=Footprint()))

    submit(backlog, "a", checkpoints=[mock.Mock()])
    if not lags_behind:
        survey()
    submit(backlog, "b", "c")
    if lags_behind:
        survey()
    backlog.note_end_of_tests()
    assert [name for name, _, _ in pool.method_calls] == ["rivals_of", "add", "exclude", "drain"]


def test_a_job_stays_with_the_examiner_that_has_begun_it():
    backlog = Backlog(Options(processes=2))
    submit(backlog, "a")
    submit(backlog, "b")
    assert [advance(backlog, examiner=number, stages=2) for number in (0, 1, 1, 0)] == ["a", "b", "b", "a"]


def test_a_similar_request_stands_by_and_is_released_when_it_is_not_needed():
    backlog = Backlog(Options())
    ours, theirs = Channel.pair()
    submit(backlog, "a", features="xy")
    submit(backlog, "b", features="x")
    submit(backlog, "c", features="x", checkpoints=[theirs])
    assert drain(backlog, failing={"a"}) == ["a", "b"]
    assert obstacles(backlog.results()) == {"a": ["fails"]}
    with contextlib.closing(ours), pytest.raises(EOFError):
        ours.receive()


def test_an_endpoint_is_not_covered_by_requests_that_were_not_examined():
    backlog = Backlog(Options())
    for name in "a" * MAX_ATTEMPTS + "b":
        submit(backlog, name, features="x")
    assert drain(backlog, failing={"a"}) == ["a"] * MAX_ATTEMPTS
    assert obstacles(backlog.results()) == {"a": ["fails"], "b": [PASSED_OVER]}


@pytest.mark.parametrize("seed", range(200))
def test_the_same_jobs_are_examined_however_far_the_examination_lags_behind(seed):
    generator = random.Random(seed)
    jobs = {f"job {number}": generator.sample("vwxyz", generator.randint(1, 3)) for number in range(12)}
    failing = {name for name in jobs if generator.random() < 0.6}

    def examined(lag):
        backlog = Backlog(Options())
        order = []
        for name, features in jobs.items():
            submit(backlog, name, features=features)
            while generator.random() >= lag and not is_reached(backlog, Goal.END):
                order.append(advance(backlog, failing=failing))
        return sorted(order + drain(backlog, failing=failing))

    assert examined(lag=0) == examined(lag=0.7) == examined(lag=1)


@pytest.mark.parametrize(
    ("options", "jobs"), [(Options(), backlogs.JOBS_PER_EXAMINER), (Options(max_time_s=600), backlogs.MAX_JOBS)]
)
def test_the_tests_run_far_ahead_only_if_the_time_is_limited(options, jobs):
    backlog = Backlog(options)
    for number in range(jobs):
        assert is_reached(backlog, Goal.ROOM)
        submit(backlog, str(number))
    assert not is_reached(backlog, Goal.ROOM)
    advance(backlog)
    assert is_reached(backlog, Goal.ROOM)


def test_out_of_time_nobody_waits_and_the_job_that_has_had_most_makes_room(monkeypatch):
    monkeypatch.setattr(backlogs, "MAX_JOBS", 3)
    backlog = Backlog(Options(max_time_s=0.001))
    submit(backlog, "a")
    submit(backlog, "b")
    advance(backlog, stages=2)
    assert not backlog.results().is_out_of_time
    assert backlog.wait(Await(Goal.END, timeout_s=600)).may_go_on
    submit(backlog, "c")

    taken = backlog.take(0)
    assert (taken.job.endpoint, taken.is_dropped) == ("a", True)
    backlog.put_back(taken, taken.state)
    advance(backlog)
    results = backlog.results()
    assert obstacles(results) == {"a": [CUT_SHORT], "c": [NOT_REACHED]}
    assert (results.unfinished, results.is_out_of_time) == (2, True)


def offer(backlog, endpoint, tables):
    """Return the checkpoint of a new reader."""
    checkpoint = mock.Mock()
    backlog.add_reader(replace(job_for(endpoint).requests[0], used_tables=frozenset(tables)), checkpoint)
    return checkpoint


def note_of(name):
    """Return a note about the table that the name of its endpoint begins with."""
    return OpenNote(
        has_right_row_count=False,
        cause=(name[0],),
        requests=(("", name, 1),),
        index=0,
        tables=frozenset(name[0]),
        asked=frozenset(),
    )


def reviews_of(backlog):
    """Run the jobs, each with a note, and return the readers that they get."""
    reviews = {}
    while not is_reached(backlog, Goal.END):
        taken = backlog.take(0)
        name = taken.job.endpoint
        if taken.review:
            reviews[name] = [reader.endpoint for reader in taken.review.readers]
        backlog.put_back(taken, JobState(is_examined=True, is_finished=name in reviews, open_notes=[note_of(name)]))
    return reviews


@pytest.mark.parametrize("names", list(permutations(["a1", "a2", "b1", "c1"])), ids="".join)
def test_the_same_notes_get_readers_in_whichever_order_they_are_found(names, monkeypatch):
    monkeypatch.setattr(readers, "MAX_NOTES", 2)
    backlog = Backlog(Options())
    for name in names:
        submit(backlog, name)
    offer(backlog, "all", "abc")
    offer(backlog, "only b", "b")
    backlog.note_end_of_tests()
    assert reviews_of(backlog) == {"a1": ["all"], "a2": [], "b1": ["all", "only b"], "c1": []}


def test_a_job_that_waits_for_readers_holds_up_no_test_but_is_unfinished(monkeypatch):
    monkeypatch.setattr(backlogs, "MAX_JOBS", 2)
    backlog = Backlog(Options())
    for name in "ab":
        submit(backlog, name)
        backlog.put_back(backlog.take(0), JobState(is_examined=True, open_notes=[note_of(name)]))
    assert is_reached(backlog, Goal.ROOM)
    assert backlog.results().unfinished == 2
    offer(backlog, "late", "a")
    backlog.note_end_of_tests()
    assert reviews_of(backlog) == {"a": ["late"], "b": []}


def test_the_only_reader_of_a_table_displaces_a_redundant_one(monkeypatch):
    monkeypatch.setattr(readers, "MAX_READERS", 2)
    backlog = Backlog(Options())
    checkpoints = [offer(backlog, *each) for each in [("x", "a"), ("x", "a"), ("y", "a"), ("z", "ab")]]
    assert [checkpoint.close.called for checkpoint in checkpoints] == [False, True, True, False]
