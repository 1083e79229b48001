"""A small budget of memory first makes a run slower, and then makes it say what it has left out."""

import random
import re
from unittest import mock

import pytest

from fencepost.web.data.jobs import Goal, JobState
from fencepost.web.data.options import Options
from fencepost.web.service.coordinator import Coordinator
from fencepost.web.service.memory import Measurement, Pressure
from tests.web.service.support import advance, drain, is_reached, note_of, offer, reviews_of, run_suite, submit


def measure(coordinator, *pressures):
    for pressure in pressures:
        coordinator.adapt_to_memory(mock.Mock(return_value=Measurement(pressure, pause_s=0)))


def release_one_fork(coordinator):
    measure(coordinator, Pressure.TIGHT, Pressure.TIGHT, Pressure.NONE)


@pytest.mark.parametrize(("pressure", "jobs"), [(Pressure.TIGHT, 3), (Pressure.EXCEEDED, 1)])
def test_the_tests_wait_sooner_near_the_budget(pressure, jobs):
    coordinator = Coordinator(Options(processes=3))
    measure(coordinator, pressure)
    for number in range(jobs):
        assert is_reached(coordinator, Goal.ROOM)
        submit(coordinator, str(number))
    assert not is_reached(coordinator, Goal.ROOM)


def test_near_the_budget_a_job_ends_before_the_next_begins():
    coordinator = Coordinator(Options())
    submit(coordinator, "a")
    submit(coordinator, "b")
    measure(coordinator, Pressure.TIGHT)
    assert drain(coordinator, stages=2) == ["a", "a", "b", "b"]


def test_no_fork_is_released_while_waiting_for_a_job_may_help():
    coordinator = Coordinator(Options())
    reader = offer(coordinator, "reader", "a")
    submit(coordinator, "a")
    measure(coordinator, Pressure.EXCEEDED, Pressure.EXCEEDED)

    def measure_while_the_job_ends():
        advance(coordinator)
        return Measurement(Pressure.EXCEEDED, pause_s=0)

    coordinator.adapt_to_memory(measure_while_the_job_ends)
    assert not reader.close.called
    assert not is_reached(coordinator, Goal.ROOM)
    measure(coordinator, Pressure.EXCEEDED)
    assert reader.close.called
    assert is_reached(coordinator, Goal.ROOM)


@pytest.mark.parametrize(("endpoint", "omissions"), [("a", {"the reader GET /a"}), ("b", set())])
def test_a_released_reader_is_reported_only_if_a_note_needs_it(endpoint, omissions):
    coordinator = Coordinator(Options())
    offer(coordinator, "GET /a", "a")
    release_one_fork(coordinator)
    submit(coordinator, endpoint)
    coordinator.note_end_of_tests()
    assert reviews_of(coordinator) == {endpoint: []}
    assert coordinator.results().omissions == omissions


def test_a_note_that_cannot_wait_for_readers_is_reported():
    coordinator = Coordinator(Options())
    submit(coordinator, "a")
    coordinator.put_back(coordinator.take(0), JobState(is_examined=True, open_notes=[note_of("a")]))
    release_one_fork(coordinator)
    assert reviews_of(coordinator) == {"a": []}
    assert coordinator.results().omissions == {"the readers for a note at a"}


@pytest.mark.parametrize("seed", range(20))
def test_each_pair_of_a_large_budget_is_raced_or_reported_and_no_other_is_raced(seed):
    rng = random.Random(seed)
    expected, _ = run_suite(seed, Options())
    raced, results = run_suite(
        seed, Options(), lambda coordinator: rng.random() < 0.8 and release_one_fork(coordinator)
    )
    assert results.omissions
    assert sorted([*raced, *(each.removeprefix("the pair ") for each in results.omissions)]) == sorted(expected)


@pytest.mark.slow
def test_a_budget_that_holds_no_fork_still_examines_each_endpoint_and_says_what_is_left_out(project):
    shop = project("django_pairs")
    outcome = shop.run("--fencepost-max-memory=1M", "--fencepost-processes=1")
    assert outcome.examined == outcome.report["endpoints"].keys()
    assert any(each.startswith("the pair POST") for each in outcome.report["omitted_for_memory"])
    (error,) = outcome.report["errors"]
    assert error.startswith("to stay within 1 MiB, the run has left out")
    advised = re.search(r"--fencepost-max-memory=\w+", error)[0]
    assert shop.run(advised, "--fencepost-processes=1").report["omitted_for_memory"] == []


@pytest.mark.slow
@pytest.mark.parametrize("size", ["2", "0G"])
def test_a_size_needs_a_unit_and_must_be_positive(size, project):
    outcome = project("flask_counter").run(f"--fencepost-max-memory={size}")
    assert outcome.exit_status == pytest.ExitCode.USAGE_ERROR
    assert "expected a positive size such as 800M or 1.5G" in outcome.output
