"""Each call of both programs is one transaction: in any state, with a hook that raises, a lock, or a rival."""

import sqlite3
from contextlib import closing
from dataclasses import dataclass

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.targets import Client, Worker
from model.calls import predict
from model.operations import OPERATIONS
from stateful_tests.call_log import CALL_LOG
from stateful_tests.comparison import compare
from stateful_tests.prefixes import prefixes
from stateful_tests.rivals import Race
from stateful_tests.scenarios import Program, scenarios
from stateful_tests.support import Cancelled, assert_same, examples

pytestmark = pytest.mark.slow  # `tox run -e gate` runs these for every commit, so `tox run` need not

LOCKED = "database is locked"
FEWER = examples(15)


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


@examples(80)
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
@examples(6)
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
            CALL_LOG.comment(f"the hook {hook} raises {error!r}")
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
            CALL_LOG.comment(f"during the next call, another connection has run {begin} and a SELECT")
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


@examples(20)
@given(data=st.data())
def test_a_call_and_its_rival_behave_as_if_one_came_first(operation, data):
    scenario = data.draw(operation.scenarios)
    Race(scenario.state, scenario.call, (scenario.rival,)).check(operation.program)


@pytest.mark.parametrize("name", [Worker.name, Client.name])
def test_a_call_uses_only_what_it_has_read_under_the_lock(programs, name):
    program = programs[name]
    target = type(program.target)
    for race in dict.fromkeys(race for prefix in prefixes(target).values() for race in races_in(prefix, target)):
        race.check(program)


def races_in(prefix, target):
    """Let the last call overlap with itself, with the one before it, and with all calls since any earlier moment.

    A rival with several calls can claim a job and retry it, so that the job is pending as it was before.
    """
    if all(OPERATIONS[call.operation].is_transaction and not call.killed_at for call in prefix):
        empty = target.model.State()
        last = prefix[-1]
        yield Race(empty, last, rival=(last,), earlier=prefix[:-1])
        if len(prefix) > 1:
            yield Race(empty, prefix[-2], rival=(last,), earlier=prefix[:-2])
        for split in range(len(prefix) - 1):
            yield Race(empty, last, rival=prefix[split:-1], earlier=prefix[:split])
