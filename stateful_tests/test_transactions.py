"""Each call of both programs is one transaction: in any state, with a hook that raises, a lock, or a rival."""

import sqlite3
from contextlib import closing, suppress
from dataclasses import dataclass

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaos.targets import Client, Worker
from model.calls import predict
from model.operations import OPERATIONS
from stateful_tests.comparison import compare
from stateful_tests.journal import JOURNAL
from stateful_tests.scenarios import Program, scenarios, write_rows
from stateful_tests.support import SETTINGS, Cancelled, assert_same
from stateful_tests.transcript import different_rows

pytestmark = pytest.mark.slow  # `tox run -e gate` runs these for every commit, so `tox run` need not

LOCKED = "database is locked"
FEWER = settings(SETTINGS, max_examples=60)


@dataclass(frozen=True)
class Transaction:
    """An operation of a program, and the scenarios for it."""

    program: Program
    scenarios: st.SearchStrategy


@pytest.fixture(
    scope="session",
    params=[
        f"{target.name}.{operation.name}"
        for target in (Worker, Client)
        for operation in target.operations
        if operation.is_transaction
    ],
)
def operation(request, programs):
    program, name = request.param.split(".")
    return Transaction(programs[program], scenarios(OPERATIONS[name]))


@settings(SETTINGS, max_examples=400)
@given(data=st.data(), answer=st.sampled_from([False, True]))
def test_a_call_matches_the_model_and_so_does_what_its_hooks_see(operation, data, answer):
    scenario = data.draw(operation.scenarios)
    target = operation.program.target
    after, expected = predict(scenario.state, scenario.call)
    hooks = scenario.call.hooks(scenario.state)
    seen = []
    compare(type(target), operation.program.module, scenario.state, [scenario.call])  # for the plainest report

    with operation.program.database(scenario.state) as database:

        def fault(hook):
            seen.append((hook, target.read(database.con), database.committed()))
            return answer  # which means nothing

        assert_same(database.call(scenario.call, fault), expected, f"{scenario.call.operation}()")
        database.check_rows(after)

    called = [hook for hook, _, _ in seen]
    assert called == list(hooks), (
        f"{scenario.call.operation}() calls the hooks {called}, expected {list(hooks)}\n"
        "model/operations.py declares the hooks; a call has none if its model returns the same state, or None"
    )
    for hook, own_rows, committed_rows in seen:
        assert_same(own_rows, target.model.seen_at(hook, scenario.state, after), f"at {hook}, the call's own rows")
        assert_same(committed_rows, after if hooks[hook] else scenario.state, f"at {hook}, the committed rows")


@FEWER
@given(data=st.data())
def test_the_error_of_a_hook_propagates_and_undoes_what_is_not_committed(operation, data):
    """The errors are those that a program may catch for reasons of its own."""
    scenario = data.draw(operation.scenarios)
    for error_type in (OSError, TypeError, StopIteration, sqlite3.OperationalError, sqlite3.IntegrityError):
        check_failing_hooks(operation, scenario, error_type)


@pytest.mark.should
@settings(SETTINGS, max_examples=30)
@given(data=st.data())
def test_a_base_exception_of_a_hook_is_treated_like_any_error(operation, data):
    scenario = data.draw(operation.scenarios)
    for error_type in (Cancelled, KeyboardInterrupt, SystemExit, GeneratorExit):
        check_failing_hooks(operation, scenario, error_type)


def check_failing_hooks(operation, scenario, error_type):
    after, _ = predict(scenario.state, scenario.call)

    for failing_hook, is_committed in scenario.call.hooks(scenario.state).items():
        error = error_type(LOCKED)
        with operation.program.database(scenario.state) as database:
            with pytest.raises(error_type) as raised:
                database.call(scenario.call, raise_once(error, at=failing_hook))
            assert raised.value is error
            database.check_rows(after if is_committed else scenario.state)
            database.check_call(scenario.call)


def raise_once(error, at):
    """Return a ``fault`` that raises at this hook. A call that wrongly tries again would then succeed."""
    errors = [error]

    def fault(hook):
        if hook == at and errors:
            JOURNAL.comment(f"the hook {hook} raises {error!r}")
            raise errors.pop()

    return fault


@FEWER
@given(data=st.data(), begin=st.sampled_from(["BEGIN", "BEGIN IMMEDIATE"]))
def test_a_call_that_meets_a_lock_fails_and_changes_nothing(operation, data, begin):
    """A reader makes the COMMIT fail, and a writer the BEGIN. A call that has nothing to write may succeed."""
    scenario = data.draw(operation.scenarios)
    after, expected = predict(scenario.state, scenario.call)
    hooks = []

    with operation.program.database(scenario.state) as database:
        with closing(sqlite3.connect(database.path, isolation_level=None)) as other:
            is_wal = other.execute("PRAGMA journal_mode").fetchall() == [("wal",)]  # there, a reader blocks nothing
            other.execute("BEGIN IMMEDIATE" if is_wal else begin)
            other.execute("SELECT * FROM sqlite_master").fetchall()
            JOURNAL.comment(f"during the next call, another connection has run {begin} and a SELECT")
            try:
                result = database.call(scenario.call, hooks.append)
            except sqlite3.OperationalError:
                result = LOCKED

        if after != scenario.state or result != LOCKED:
            assert_same(result, expected if after == scenario.state else LOCKED, f"{scenario.call.operation}()")
        if result == LOCKED or not scenario.call.hooks(scenario.state):
            assert "after-commit" not in hooks, f"{scenario.call.operation}() calls after-commit, but has not committed"
        database.check_rows(scenario.state)
        database.check_call(scenario.call)


@FEWER
@given(data=st.data())
def test_a_change_begins_with_the_write_lock_and_is_committed_at_once(operation, data):
    scenario = data.draw(operation.scenarios)
    after, _ = predict(scenario.state, scenario.call)
    statements = []
    committed = set()

    with operation.program.database(scenario.state) as database:

        def before_statement(sql):
            statements.append(" ".join(sql.upper().split()))
            committed.add(database.committed())

        database.con.set_trace_callback(before_statement)
        database.call(scenario.call)

    name = scenario.call.operation
    assert committed <= {scenario.state, after}, f"{name}() commits a part of its change before the rest"
    if after != scenario.state:
        assert any("BEGIN IMMEDIATE" in each for each in statements), f"{name}() writes without BEGIN IMMEDIATE"


@settings(SETTINGS, max_examples=100)
@given(data=st.data())
def test_a_call_and_its_rival_behave_as_if_one_came_first(operation, data):
    """The rival is the model itself. It makes its call just before one of the statements, unless the file is locked."""
    scenario = data.draw(operation.scenarios)
    between, result = predict(scenario.state, scenario.call)
    end, rival_result = predict(between, scenario.rival)
    call_first = (result, rival_result, end)
    between, rival_result = predict(scenario.state, scenario.rival)
    end, result = predict(between, scenario.call)
    rival_first = (result, rival_result, end)

    for outcome in races(operation, scenario):
        if outcome not in (call_first, rival_first):
            lines = [
                f"{scenario.call.operation}() has a race condition: no order of the two calls has this outcome",
                f"if the call came first, the two would give {call_first[0]!r} and {call_first[1]!r}",
                f"if its rival came first, they would give {rival_first[0]!r} and {rival_first[1]!r}",
                *different_rows({"with the rival first": rival_first[2], "SQLite has": outcome[2]}),
            ]
            raise AssertionError("\n".join(lines))


def races(operation, scenario):
    """Yield both results and the final rows, once for each statement before which the rival can make its call."""
    position = 0
    while True:
        statements, outcome = race(operation, scenario, position)
        if outcome is not None:
            yield outcome
        position += 1
        if position >= statements:
            return


def race(operation, scenario, position):
    """Return the number of statements of the call, and the outcome unless the rival was locked out."""
    statements = []
    rival_results = []
    with operation.program.database(scenario.state) as database:

        def before_statement(sql):
            if len(statements) == position:
                with suppress(sqlite3.OperationalError):
                    after, result = predict(database.committed(), scenario.rival)
                    write_rows(database.path, after)
                    rival_results.append(result)
                    JOURNAL.comment(f"because a rival has run {scenario.rival} before the {sql.split()[0]}: {result!r}")
            statements.append(sql)

        database.con.set_trace_callback(before_statement)
        result = database.call(scenario.call)
        return len(statements), ((result, rival_results[0], database.committed()) if rival_results else None)
