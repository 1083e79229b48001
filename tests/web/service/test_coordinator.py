"""Which jobs the service has examined, in which order, and when the tests wait."""

import contextlib
import random
from itertools import permutations
from unittest import mock

import pytest

from fencepost.web.data.channel import Channel
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.jobs import Await, Goal, JobState, ResultsOfTest
from fencepost.web.data.options import Options
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.service import coordinator as coordinators
from fencepost.web.service import pairing, reviews
from fencepost.web.service.backlog import CUT_SHORT, NOT_REACHED, PASSED_OVER
from fencepost.web.service.coordinator import Coordinator
from fencepost.web.service.deduplication import MAX_ATTEMPTS
from tests.web.service.support import advance, drain, is_reached, note_of, obstacles, offer, reviews_of, submit


def test_each_request_has_a_stage_before_any_has_two_and_fixtures_come_last():
    coordinator = Coordinator(Options())
    submit(coordinator, "fixture", is_set_up=True)
    submit(coordinator, "pair", "a")
    submit(coordinator, "a")
    submit(coordinator, "b")
    assert drain(coordinator, stages=2) == ["a", "b", "fixture", "pair", "a", "b", "fixture"]


def test_partners_are_replayed_only_if_an_affected_request_may_need_them():
    for affected, expected in [([], []), (["edited"], ["edited", "partner"])]:
        coordinator = Coordinator(Options())
        submit(coordinator, "partner", is_partner=True, checkpoints=[mock.Mock()])
        submit(coordinator, "variant", is_partner=True, is_variant=True)
        for endpoint in affected:
            submit(coordinator, endpoint, checkpoints=[mock.Mock()])
        coordinator.note_end_of_tests()
        assert drain(coordinator) == expected


def test_partners_do_not_hold_up_the_tests_and_wait_only_while_the_pool_would_keep_them():
    coordinator = Coordinator(Options())
    for number in range(pairing.POOL_SIZE):
        submit(coordinator, str(number), is_partner=True, checkpoints=[mock.Mock()])
    assert is_reached(coordinator, Goal.ROOM)
    submit(coordinator, "one more", is_partner=True, checkpoints=[mock.Mock()])
    assert advance(coordinator) == "0"


def test_a_partner_stands_in_for_a_later_request_as_it_does_in_a_full_run():
    coordinator = Coordinator(Options())
    coordinator.add_results(ResultsOfTest("", Results(endpoints={"a": EndpointResult(writing_requests=1)})))
    submit(coordinator, "a", is_partner=True, checkpoints=[mock.Mock()])
    submit(coordinator, "a")
    coordinator.note_end_of_tests()
    assert drain(coordinator) == []
    assert (coordinator.results().endpoints, coordinator.results().edits.unaffected) == ({}, {"a"})


@pytest.mark.parametrize("lags_behind", [False, True])
def test_the_pool_learns_of_requests_and_pairs_in_the_order_of_the_tests(monkeypatch, lags_behind):
    pool = mock.MagicMock(wanted_forks=0)
    monkeypatch.setattr(pairing, "Pool", lambda *_: pool)
    coordinator = Coordinator(Options())

    def survey():
        coordinator.put_back(coordinator.take(0), JobState(is_examined=True, is_finished=True, footprint=Footprint()))

    submit(coordinator, "a", checkpoints=[mock.Mock()])
    if not lags_behind:
        survey()
    submit(coordinator, "b", "c")
    if lags_behind:
        survey()
    coordinator.note_end_of_tests()
    assert [name for name, _, _ in pool.method_calls] == ["rivals_of", "add", "exclude", "drain"]


def test_a_job_stays_with_the_examiner_that_has_begun_it():
    coordinator = Coordinator(Options(processes=2))
    submit(coordinator, "a")
    submit(coordinator, "b")
    assert [advance(coordinator, examiner=number, stages=2) for number in (0, 1, 1, 0)] == ["a", "b", "b", "a"]


def test_a_similar_request_stands_by_and_is_released_when_it_is_not_needed():
    coordinator = Coordinator(Options())
    ours, theirs = Channel.pair()
    submit(coordinator, "a", features="xy")
    submit(coordinator, "b", features="x")
    submit(coordinator, "c", features="x", checkpoints=[theirs])
    assert drain(coordinator, failing={"a"}) == ["a", "b"]
    assert obstacles(coordinator.results()) == {"a": ["fails"]}
    with contextlib.closing(ours), pytest.raises(EOFError):
        ours.receive()


def test_an_endpoint_is_not_covered_by_requests_that_were_not_examined():
    coordinator = Coordinator(Options())
    for name in "a" * MAX_ATTEMPTS + "b":
        submit(coordinator, name, features="x")
    assert drain(coordinator, failing={"a"}) == ["a"] * MAX_ATTEMPTS
    assert obstacles(coordinator.results()) == {"a": ["fails"], "b": [PASSED_OVER]}


@pytest.mark.parametrize("seed", range(200))
def test_the_same_jobs_are_examined_however_far_the_examination_lags_behind(seed):
    generator = random.Random(seed)
    jobs = {f"job {number}": generator.sample("vwxyz", generator.randint(1, 3)) for number in range(12)}
    failing = {name for name in jobs if generator.random() < 0.6}

    def examined(lag):
        coordinator = Coordinator(Options())
        order = []
        for name, features in jobs.items():
            submit(coordinator, name, features=features)
            while generator.random() >= lag and not is_reached(coordinator, Goal.END):
                order.append(advance(coordinator, failing=failing))
        return sorted(order + drain(coordinator, failing=failing))

    assert examined(lag=0) == examined(lag=0.7) == examined(lag=1)


@pytest.mark.parametrize(
    ("options", "jobs"), [(Options(), coordinators.JOBS_PER_EXAMINER), (Options(max_time_s=600), coordinators.MAX_JOBS)]
)
def test_the_tests_run_far_ahead_only_if_the_time_is_limited(options, jobs):
    coordinator = Coordinator(options)
    for number in range(jobs):
        assert is_reached(coordinator, Goal.ROOM)
        submit(coordinator, str(number))
    assert not is_reached(coordinator, Goal.ROOM)
    advance(coordinator)
    assert is_reached(coordinator, Goal.ROOM)


def test_out_of_time_nobody_waits_and_the_job_that_has_had_most_makes_room(monkeypatch):
    monkeypatch.setattr(coordinators, "MAX_JOBS", 3)
    coordinator = Coordinator(Options(max_time_s=0.001))
    submit(coordinator, "a")
    submit(coordinator, "b")
    advance(coordinator, stages=2)
    assert not coordinator.results().is_out_of_time
    assert coordinator.wait(Await(Goal.END, timeout_s=600)).may_go_on
    submit(coordinator, "c")

    taken = coordinator.take(0)
    assert (taken.job.endpoint, taken.is_dropped) == ("a", True)
    coordinator.put_back(taken, taken.state)
    advance(coordinator)
    results = coordinator.results()
    assert obstacles(results) == {"a": [CUT_SHORT], "c": [NOT_REACHED]}
    assert (results.unfinished, results.is_out_of_time) == (2, True)


@pytest.mark.parametrize("names", list(permutations(["a1", "a2", "b1", "c1"])), ids="".join)
def test_the_same_notes_get_readers_in_whichever_order_they_are_found(names, monkeypatch):
    monkeypatch.setattr(reviews, "MAX_NOTES", 2)
    coordinator = Coordinator(Options())
    for name in names:
        submit(coordinator, name)
    offer(coordinator, "all", "abc")
    offer(coordinator, "only b", "b")
    coordinator.note_end_of_tests()
    assert reviews_of(coordinator) == {"a1": ["all"], "a2": [], "b1": ["all", "only b"], "c1": []}


def test_a_job_that_waits_for_readers_holds_up_no_test_but_is_unfinished(monkeypatch):
    monkeypatch.setattr(coordinators, "MAX_JOBS", 2)
    coordinator = Coordinator(Options())
    for name in "ab":
        submit(coordinator, name)
        coordinator.put_back(coordinator.take(0), JobState(is_examined=True, open_notes=[note_of(name)]))
    assert is_reached(coordinator, Goal.ROOM)
    assert coordinator.results().unfinished == 2
    offer(coordinator, "late", "a")
    coordinator.note_end_of_tests()
    assert reviews_of(coordinator) == {"a": ["late"], "b": []}


def test_the_only_reader_of_a_table_displaces_a_redundant_one(monkeypatch):
    monkeypatch.setattr(reviews, "MAX_READERS", 2)
    coordinator = Coordinator(Options())
    checkpoints = [offer(coordinator, *each) for each in [("x", "a"), ("x", "a"), ("y", "a"), ("z", "ab")]]
    assert [checkpoint.close.called for checkpoint in checkpoints] == [False, True, True, False]
