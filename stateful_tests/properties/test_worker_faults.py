"""What a hook of ``worker.py`` may do, and what a call leaves behind if one of its statements fails."""

import sqlite3
from contextlib import suppress
from functools import partial

import pytest

from chaos.callbacks import Cancelled
from chaos.targets import Worker
from model.calls import Call, predict
from model.comparison import assert_same
from model.operations import OPERATIONS, QUEUE
from stateful_tests.cases.coverage import each_change
from stateful_tests.cases.scenarios import BUSY_HISTORY, BUSY_QUEUE, typical_call
from stateful_tests.execution.database import Program, write_rows
from stateful_tests.execution.statements import failing_statement

CALLS = {operation.name: typical_call(operation, BUSY_HISTORY) for operation in QUEUE if operation.is_transaction}
MAX_STATEMENTS = 100
STATEMENTS_AT_EACH_END = 8  # enough for the BEGIN, the COMMIT and what surrounds them
WITH_HOOKS = [operation.name for operation in QUEUE if "after-commit" in operation.prescribed_hooks]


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


@pytest.mark.parametrize("operation", WITH_HOOKS)
def test_a_hook_may_use_another_queue(programs, operation):
    def fault(other_call, _hook):
        with programs["worker"].database(BUSY_QUEUE) as other:
            other.check_call(other_call)

    after, expected = predict(BUSY_QUEUE, CALLS[operation])
    for arguments in OPERATIONS[operation].variations(BUSY_HISTORY, CALLS[operation].arguments):
        with programs["worker"].database(BUSY_QUEUE) as database:
            result = database.run(CALLS[operation], partial(fault, Call(operation, *arguments)))
            assert_same(result, expected, f"{operation}()")
            database.check_rows(after)


@pytest.mark.parametrize("operation", WITH_HOOKS)
def test_the_result_stands_if_another_process_changes_the_job_right_after_the_commit(database, operation):
    def fault(hook):
        if hook == "after-commit":
            write_rows(database.path, BUSY_QUEUE)

    _, expected = predict(BUSY_QUEUE, CALLS[operation])
    assert_same(database.run(CALLS[operation], fault), expected, f"{operation}()")
    database.check_rows(BUSY_QUEUE)


@pytest.mark.parametrize("error", [sqlite3.OperationalError, pytest.param(Cancelled, marks=pytest.mark.should)])
@pytest.mark.parametrize("operation", CALLS)
def test_a_call_is_atomic_and_ends_its_transaction_whichever_statement_fails(programs, operation, error):
    for scenario in each_change(Worker, operation):
        check_failing_statements(programs["worker"].target, scenario, error)


def check_failing_statements(target, scenario, error):
    """Fail each statement in turn. If the program runs one for each of a thousand rows, fail only some of them."""
    count = run_with_failing_statement(target, scenario, error, position=-1)  # with this position, none fails
    positions = range(count)
    if count > MAX_STATEMENTS:
        positions = [*positions[:STATEMENTS_AT_EACH_END], count // 2, *positions[-STATEMENTS_AT_EACH_END:]]
    for position in positions:
        run_with_failing_statement(target, scenario, error, position)


def run_with_failing_statement(target, scenario, error, position):
    """Return how many statements the call has tried."""
    predicted = scenario.prediction
    with (
        failing_statement(target, error) as (worker, trap),
        Program(target, worker).database(scenario.state) as database,
    ):
        trap.position = position
        allowed = (scenario.state, predicted.after)
        with suppress(error):
            assert_same(database.run(scenario.call), predicted.result, f"{scenario.call.operation}()")
            allowed = (predicted.after,)
        count = position - trap.position  # the trap counts down with each statement
        trap.position = -1
        assert not database.con.in_transaction, f"a transaction stays open if {trap.statement!r} fails"
        is_right = database.committed() in allowed
        assert is_right, f"the rows are wrong if {trap.statement!r} fails"
    return count
