"""What a hook of ``worker.py`` may be and do, and what a call leaves behind if one of its statements fails."""

import itertools
import sqlite3
from contextlib import suppress
from functools import partial

import pytest

from model.arguments import History
from model.calls import Call, predict
from model.operations import OPERATIONS, QUEUE
from stateful_tests.failing_statements import failing_statement
from stateful_tests.scenarios import BUSY_QUEUE, Program, typical_call, write_rows
from stateful_tests.support import Bare, Cancelled, assert_same

HISTORY = History(BUSY_QUEUE, now_ms=10)
CALLS = {operation.name: typical_call(operation, HISTORY) for operation in QUEUE if operation.is_transaction}
WITH_HOOKS = [operation.name for operation in QUEUE if operation.hooks]


@pytest.fixture
def database(programs):
    with programs["worker"].database(BUSY_QUEUE) as database:
        yield database


@pytest.mark.parametrize("operation", ["enqueue", *WITH_HOOKS])
def test_the_typical_call_changes_the_state(operation):
    after, _ = predict(BUSY_QUEUE, CALLS[operation])
    assert after != BUSY_QUEUE, (
        f"{CALLS[operation]} changes nothing, so the tests here would miss its faults; extend BUSY_QUEUE"
    )


@pytest.mark.should
@pytest.mark.parametrize("operation", WITH_HOOKS)
def test_any_callable_can_be_a_hook(database, operation):
    fault = Bare()
    database.call(CALLS[operation], fault)
    assert fault.arguments == list(OPERATIONS[operation].hooks)


@pytest.mark.parametrize("operation", WITH_HOOKS)
def test_a_hook_may_use_another_queue(programs, operation):
    def fault(other_call, _hook):
        with programs["worker"].database(BUSY_QUEUE) as other:
            other.check_call(other_call)

    after, expected = predict(BUSY_QUEUE, CALLS[operation])
    for arguments in OPERATIONS[operation].variations(HISTORY, CALLS[operation].arguments):
        with programs["worker"].database(BUSY_QUEUE) as database:
            result = database.call(CALLS[operation], partial(fault, Call(operation, *arguments)))
            assert_same(result, expected, f"{operation}()")
            database.check_rows(after)


@pytest.mark.parametrize("operation", WITH_HOOKS)
def test_the_result_stands_if_another_process_changes_the_job_right_after_the_commit(database, operation):
    def fault(hook):
        if hook == "after-commit":
            write_rows(database.path, BUSY_QUEUE)

    _, expected = predict(BUSY_QUEUE, CALLS[operation])
    assert_same(database.call(CALLS[operation], fault), expected, f"{operation}()")
    database.check_rows(BUSY_QUEUE)


@pytest.mark.should
@pytest.mark.parametrize("operation", WITH_HOOKS)
def test_an_error_propagates_even_if_the_transaction_has_already_ended(database, operation):
    def fault(_hook):
        database.con.rollback()  # as SQLite does by itself when the disk is full
        raise OSError("the original error")

    with pytest.raises(OSError, match="the original error"):
        database.call(CALLS[operation], fault)
    database.check_rows(BUSY_QUEUE)


@pytest.mark.parametrize("error", [sqlite3.OperationalError, pytest.param(Cancelled, marks=pytest.mark.should)])
@pytest.mark.parametrize("operation", CALLS)
def test_a_call_is_atomic_and_ends_its_transaction_whichever_statement_fails(programs, operation, error):
    target = programs["worker"].target
    after, expected = predict(BUSY_QUEUE, CALLS[operation])
    for position in itertools.count():
        with (
            failing_statement(target, error) as (worker, trap),
            Program(target, worker).database(BUSY_QUEUE) as database,
        ):
            trap.position = position
            allowed = (BUSY_QUEUE, after)
            with suppress(error):
                assert_same(database.call(CALLS[operation]), expected, f"{operation}()")
                allowed = (after,)
            trap.position = -1
            assert not database.con.in_transaction, f"a transaction stays open if {trap.statement!r} fails"
            assert database.committed() in allowed, f"the rows are wrong if {trap.statement!r} fails"
        if trap.statement is None:
            break
