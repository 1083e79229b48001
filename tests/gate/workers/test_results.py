"""What the samples of a queue show about its results, in one process."""

import json
import pickle
import random
import uuid

import pytest

from fencepost.gate.workers.facts import facts_in, without_ids
from fencepost.gate.workers.results import Change, Sample, learn_results
from fencepost.storage.rows import Rows, StoredRow, value_of

RANDOM = random.Random(1)


def row(table, **cells):
    return StoredRow(table, tuple((name, str(value)) for name, value in cells.items()))


def key(name, value):
    return StoredRow(f"{name}:{RANDOM.getrandbits(64):016x}", (("value", value_of(value)),), is_key=True)


def new_id():
    return uuid.UUID(int=RANDOM.getrandbits(128))


def now():
    return 1e9 + RANDOM.random() * 1e6


def job_in_words(state, attempt):
    return [row("jobs", id=new_id(), state=state, attempt=attempt, at=now())]


def job_in_numbers(state, attempt):
    return [row("jobs", id=new_id(), state=["running", "done", "failed"].index(state), attempt=attempt)]


def job_with_an_error(state, attempt):
    ended = "NULL" if state == "running" else now()
    return [row("jobs", ended=ended, error="ConnectionError" if state == "failed" else "NULL", attempt=attempt)]


def result_in_json(state, attempt):
    result = {"outcome": {"code": int(state == "failed")}, "at": now(), "attempt": attempt}
    return [key("claim", b"1") if state == "running" else key("result", json.dumps(result).encode())]


def pickled_result(state, attempt):
    result = {
        "result": ConnectionError() if state == "failed" else None,
        "id": new_id().hex,
        "at": now(),
        "try": attempt,
    }
    return [key("claim", b"1") if state == "running" else key("result", pickle.dumps(result))]


LAYOUTS = [job_in_words, job_in_numbers, job_with_an_error, result_in_json, pickled_result]
each_layout = pytest.mark.parametrize("layout", LAYOUTS, ids=lambda layout: layout.__name__)


def bookkeeping(*attempts):
    """Return what a dashboard keeps about these attempts: a log, counters, and the last status of the queue."""
    log = [row("log", text=f"an attempt has ended as {state}", at=now()) for state in attempts]
    return [*log, row("totals", done=attempts.count("done"), failed=attempts.count("failed"), last=attempts[-1])]


def results_of(layout, *, extra=bookkeeping):
    """Learn from a queue that gives each job three attempts."""

    def sample(jobs, attempts, held=()):
        rows = [row for state, attempt in jobs for row in layout(state, attempt)]
        return Sample(facts_in(Rows(rows + extra(*attempts))), frozenset(facts_in(Rows(held))))

    return learn_results(
        two_successes=sample([("done", 1)] * 2, ["done"] * 2, held=layout("running", 1)),
        old_failure=sample([("failed", 3), ("done", 1)], ["done", *["failed"] * 3]).end,
        two_failures=sample([("failed", 3)] * 2, ["failed"] * 6),
        takeover=sample([("done", 2)], ["done"], held=layout("running", 2)),
        retry=sample([("done", 2)], ["failed", "done"], held=layout("running", 2)),
    )


@each_layout
def test_a_success_is_recognized_at_any_attempt_and_beside_any_bookkeeping(layout):
    results = results_of(layout)
    for attempt in range(1, 5):
        stored = Rows(layout("done", attempt) + bookkeeping("done", "failed"))
        assert results.shows_success(stored)
        assert not results.shows_dead_letter(stored)


@each_layout
def test_a_log_line_is_no_substitute_for_the_result(layout):
    assert not results_of(layout).shows_success(Rows(layout("failed", 2) + bookkeeping("failed", "done")))


@each_layout
def test_only_a_write_to_the_result_replaces_it(layout):
    results = results_of(layout)
    job = Rows(layout("done", 2))
    log = Rows(bookkeeping("done"))
    later_log = Rows(bookkeeping("done", "failed"))
    assert results.is_replaced(job + log, Rows(layout("failed", 2)) + later_log)
    assert not results.is_replaced(job + log, job + later_log)
    assert not results.is_replaced(job + log, later_log)  # it was cleaned up


@each_layout
def test_a_job_that_is_stuck_at_its_last_attempt_is_no_dead_letter(layout):
    results = results_of(layout)
    assert results.shows_dead_letter(Rows(layout("failed", 3)))
    assert not results.shows_dead_letter(Rows(layout("running", 3) + bookkeeping(*["failed"] * 3)))


def test_a_queue_may_have_another_way_to_give_up():
    assert results_of(job_in_words).shows_dead_letter(Rows(job_in_words("abandoned", 3)))


def test_the_name_of_a_worker_is_no_mark_of_failure_although_both_jobs_have_it():
    def sample(state):
        worker = new_id()
        return Sample(facts_in(Rows(row("jobs", id=number, state=state, worker=worker) for number in range(2))))

    results = learn_results(sample("done"), sample("failed"), sample("failed").end, takeover=None, retry=None)
    assert {field.name for field in results.failure_fields} == {"state"}


def test_a_counter_is_neither_a_result_nor_a_dead_letter():
    results = results_of(lambda *_: [], extra=lambda *attempts: bookkeeping(*attempts)[-1:])
    assert (results.success, results.failure_fields) == (frozenset(), frozenset())


@pytest.mark.parametrize(
    ("layout", "change"),
    [
        (job_in_words, Change("state of jobs", "done", "failed")),
        (job_in_numbers, Change("state of jobs", "1", "2")),
        (result_in_json, Change("value.outcome.code of result:*", "0", "1")),
    ],
)
def test_a_message_names_the_value_that_has_changed(layout, change):
    assert results_of(layout).change(Rows(layout("done", 2)), Rows(layout("failed", 2))) == change


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("rq:job:3fa85f64-beef-4562-b3fc-2c963f66afa6", "rq:job:*"),
        ("celery-task-meta-3fa85f64-beef-4562-b3fc-2c963f66afa6", "celery-task-meta-*"),
        ("spinach/_running_7", "spinach/_running_*"),
        ("log:a", "log:*"),
    ],
)
def test_the_ids_in_a_name_are_hidden(name, expected):
    assert without_ids(name) == expected


def test_a_dead_letter_beside_a_success_counts_only_if_the_job_was_taken_away():
    def in_sets(state, _attempt):
        return [row(state, job=new_id())]

    results = results_of(in_sets)
    both = Rows(in_sets("done", 2) + in_sets("failed", 1) + bookkeeping("failed", "done"))
    assert results.shows_success(both)
    assert not results.shows_success(both, was_taken_away=True)
