"""``run_once`` and ``run_file`` claim, send and finish one job, whatever their two callbacks do."""

import sqlite3
from contextlib import closing
from functools import partial
from unittest.mock import ANY, Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.callbacks import Bare, Returning
from chaos.process import LOCKED
from model import worker as model
from model.arguments import TIMES
from model.calls import Call
from model.comparison import Model, assert_same
from stateful_tests.cases.effort import examples
from stateful_tests.execution.locks import LOCKS, lock_on, unless_locked

JOB = model.Job(1, "a", 5, "pending", attempts=0, max_attempts=16, token=20, available_at=0, deadline=60_000)
TWO_JOBS = model.State((JOB, JOB._replace(seq=2, id="b")))
ACCEPTED = True  # what send returns
CLAIMED, _ = model.claim(TWO_JOBS, "w", 7, 1000)


@pytest.fixture(scope="module", params=["run_once", "run_file"])
def run(request, worker):
    """One of the two functions. It takes a ``Database`` instead of a connection or a path."""

    def run(database, clock, send, jitter=1, **lease):
        where = database.con if request.param == "run_once" else str(database.path)
        return getattr(worker, request.param)(where, owner="w", clock=clock, send=send, jitter=jitter, **lease)

    return run


@pytest.fixture
def database(programs):
    with programs["worker"].database(TWO_JOBS) as database:
        yield database


def responding(worker, response):
    """Return a ``send`` for a response of the model. Subclasses of the two errors count, whatever they hold."""
    if response is True:
        return Mock(return_value=True)
    attributes = {
        "__bool__": lambda _self: False,
        **dict.fromkeys(("delay", "delay_ms", "retry_after", "retry_after_ms"), 1),
    }
    subclass = type("Special", (getattr(worker, response),), attributes)
    return Mock(side_effect=subclass("the message"))


@examples(40)
@given(
    attempts=st.integers(0, 15),
    response=st.sampled_from([True, "Retryable", "Permanent"]),
    send_ms=st.sampled_from([0, 1, 999, 1000]),
    jitter=st.just(1) | st.floats(0, 1),
    lease=st.sampled_from([{}, {"lease_ms": 1}, {"lease_ms": 2000}]),
)
def test_a_run_matches_the_model(programs, worker, run, attempts, response, send_ms, jitter, lease):
    state = model.State((JOB._replace(attempts=attempts), TWO_JOBS.jobs[1]))
    after, expected = model.run_once(state, "w", 7, response, 7 + send_ms, jitter, lease.get("lease_ms", 1000))
    clock = Returning(7, 7 + send_ms)
    send = responding(worker, response)
    with programs["worker"].database(state) as database:
        assert_same(run(database, clock, send, jitter, **lease), expected, "the result")
        database.check_rows(after)
    send.assert_called_once_with({"id": "a", "qty": 5})


def test_without_a_job_nothing_is_sent(programs, run):
    send = Mock()
    with programs["worker"].database(model.State()) as database:
        assert run(database, lambda: 7, send) is None
    send.assert_not_called()


def test_the_job_is_sent_between_the_two_readings_of_the_clock_and_outside_any_transaction(run, database):
    calls = []

    def clock():
        calls.append("clock")
        check_unlocked(database)
        return 7

    def send(_event):
        calls.append("send")
        database.check_rows(CLAIMED)
        check_unlocked(database)
        return True

    run(database, clock, send)
    assert calls == ["clock", "send", "clock"]


def check_unlocked(database):
    with closing(sqlite3.connect(database.path, timeout=0)) as other:
        other.execute("BEGIN EXCLUSIVE")  # it fails if any lock is held


def test_jitter_is_validated_before_the_clock_is_read(run, database):
    clock = Mock(return_value=7)
    with pytest.raises(ValueError):  # noqa: PT011 - the exercise specifies no message
        run(database, clock, Mock(return_value=True), jitter=2)
    clock.assert_not_called()


def test_send_may_change_its_argument_and_the_queue(worker, run, database):
    events = []

    def send(event):
        events.append(event)
        event.clear()
        event.update(id="other", token=8)
        with closing(worker.open_queue(str(database.path))) as other:
            worker.enqueue(other, {"id": f"new{len(events)}", "qty": 5}, 7, 100)
            if len(events) == 1:
                assert worker.run_once(other, "v", lambda: 7, send, 1) == {"id": "b", "token": 21, "status": "done"}
        return True

    assert run(database, lambda: 7, send) == {"id": "a", "token": 21, "status": "done"}
    assert events[0] is not events[1]


def test_a_run_does_not_finish_the_lease_of_its_successor(worker, run, database):
    def send(_event):
        with closing(worker.open_queue(str(database.path))) as other:
            worker.claim(other, "w", 1007, 1000)
        return True

    assert run(database, Returning(7, 1008), send) == {"id": "a", "token": 21, "status": "stale"}
    database.check_rows(model.claim(CLAIMED, "w", 1007, 1000)[0])


class Ambiguous:
    """A value without a truth value, like an array."""

    def __bool__(self):
        raise ValueError


@pytest.mark.parametrize("response", [1, 1.0, "ok", "retry", "permanent", None, False, (True, 200), ANY, Ambiguous()])
def test_any_response_but_true_is_a_bad_ack_and_keeps_the_lease(worker, run, database, response):
    with pytest.raises(worker.BadAck):
        run(database, lambda: 7, Mock(return_value=response))
    database.check_rows(CLAIMED)


def test_an_error_that_is_returned_instead_of_raised_is_a_bad_ack(worker, run, database):
    for error in (worker.Retryable(), worker.Permanent()):  # one for each job
        with pytest.raises(worker.BadAck):
            run(database, lambda: 7, Mock(return_value=error))


def test_any_callable_can_be_a_callback(run, database):
    assert run(database, Bare(7), Bare(result=True)) == {"id": "a", "token": 21, "status": "done"}


def other_errors(worker):
    """Return errors that are not retryable, although some look as if they were."""
    caused_by_one = OSError()
    caused_by_one.__cause__ = worker.Retryable()
    named_like_one = type("Retryable", (Exception,), {})()
    group = ExceptionGroup("several", [worker.Retryable()])
    builtin = [TimeoutError(), ConnectionError(), ValueError(), TypeError(), StopIteration(), KeyboardInterrupt()]
    of_a_queue = [worker.BadAck(), worker.Conflict(), sqlite3.OperationalError("database is locked")]
    return [*builtin, SystemExit(), *of_a_queue, caused_by_one, named_like_one, group]


def test_any_other_error_of_send_propagates_and_keeps_the_lease(programs, worker, run):
    for error in other_errors(worker):
        with programs["worker"].database(TWO_JOBS) as database:
            assert error_of(partial(run, database, lambda: 7, Returning(error))) is error
            database.check_rows(CLAIMED)


def error_of(call):
    try:
        call()
    except BaseException as error:  # noqa: BLE001 - the caller compares it
        return error
    return None


@pytest.mark.parametrize("reading", [-1, TIMES[-1] + 1, 7.0, True, "7", None])
def test_an_invalid_first_reading_of_the_clock_claims_nothing(run, database, reading):
    assert isinstance(error_of(lambda: run(database, lambda: reading, Mock(return_value=True))), ValueError)
    database.check_rows(TWO_JOBS)


@pytest.mark.parametrize("response", [True, "Retryable", "Permanent"])
def test_an_invalid_or_earlier_second_reading_keeps_the_lease(programs, worker, run, response):
    for reading in (6, TIMES[-1] + 1, 8.0):
        with programs["worker"].database(TWO_JOBS) as database:
            error = error_of(partial(run, database, Returning(7, reading, 9), responding(worker, response)))
            assert isinstance(error, ValueError)
            database.check_rows(CLAIMED)


def test_a_bool_is_no_second_reading(run, database):
    assert isinstance(error_of(lambda: run(database, Mock(side_effect=[0, True]), lambda _event: True)), ValueError)


@pytest.mark.parametrize("begin", LOCKS.values(), ids=LOCKS)
def test_a_lock_during_the_finish_is_an_error_or_is_waited_out_and_nothing_is_sent_again(programs, worker, begin):
    for statements in [None, *range(1, 20)]:
        with programs["worker"].database(TWO_JOBS) as database, lock_on(database, begin) as lock:
            send = Mock(side_effect=lambda _event, count=statements: lock.take(for_statements=count) or True)
            result = unless_locked(partial(worker.run_once, database.con, "w", lambda: 7, send, 1))
            send.assert_called_once()
            if lock.is_held or result == LOCKED:
                assert result == LOCKED
                database.check_rows(CLAIMED)
            else:
                Model(TWO_JOBS).check(Call("run_once", "w", 7, ACCEPTED, 7, 1, 1000), result, database.rows())


def test_an_error_of_the_first_reading_of_the_clock_propagates(worker, run, database):
    for error in (worker.Retryable(), worker.Permanent()):
        assert error_of(partial(run, database, Returning(error), Mock(return_value=True))) is error
    database.check_rows(TWO_JOBS)


def test_an_error_of_the_clock_propagates_and_keeps_the_lease(worker, run, database):
    error = worker.Retryable()
    assert error_of(lambda: run(database, Returning(7, error, 9), Mock(return_value=True))) is error
    database.check_rows(CLAIMED)
