"""Each call of both programs is one transaction: in any state, with a hook that raises, a kill, a lock, or a rival."""

import re
import sqlite3
from contextlib import closing
from dataclasses import dataclass

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.targets import Client, Worker
from model.comparison import assert_same
from model.operations import OPERATIONS
from stateful_tests.cases.coverage import COPIES, each_change, each_pair, each_transition
from stateful_tests.cases.effort import examples
from stateful_tests.cases.prefixes import prefixes
from stateful_tests.cases.scenarios import scenarios, scenarios_with_a_rival
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.callbacks import Cancelled
from stateful_tests.execution.database import Program
from stateful_tests.execution.rivals import Race
from stateful_tests.execution.sequences import check_calls

pytestmark = pytest.mark.slow  # `tox run -e gate` runs these for every commit, so `tox run` need not

LOCKED = "database is locked"


@dataclass(frozen=True)
class Transaction:
    """An operation of a program."""

    program: Program
    name: str

    def covering_scenarios(self):
        return each_transition(type(self.program.target), self.name)

    def check(self, function, random_scenarios):
        """Call the function with a scenario for each transition and for many rows, and then with random ones."""
        for scenario in self.covering_scenarios():
            function(scenario)
        examples(random_scenarios)(given(scenarios(OPERATIONS[self.name]))(function))()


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
    return Transaction(programs[program], name)


def test_a_call_matches_the_model_and_so_does_what_its_hooks_see(operation):
    def check(scenario):
        check_calls(type(operation.program.target), operation.program.module, [scenario.call], scenario.state)
        if OPERATIONS[operation.name].hooks:
            check_hooks(operation, scenario, answer=True)
        if scenario.hooks:  # the answer can matter only if a hook is reached
            check_hooks(operation, scenario, answer=False)

    operation.check(check, random_scenarios=80)


def check_hooks(operation, scenario, answer):
    target = operation.program.target
    after = scenario.prediction.after
    seen = []
    with operation.program.database(scenario.state) as database:

        def fault(hook):
            seen.append((hook, target.read(database.con), database.committed()))
            return answer  # which means nothing

        assert_same(database.run(scenario.call, fault), scenario.prediction.result, f"{operation.name}()")
        database.check_rows(after)

    called = [hook for hook, _, _ in seen]
    assert called == list(scenario.hooks), (
        f"{operation.name}() calls the hooks {called}, expected {list(scenario.hooks)}\n"
        "model/operations.py declares the hooks; a call has none if its model returns the same state, or None"
    )
    for hook, own_rows, committed_rows in seen:
        assert_same(own_rows, target.model.seen_at(hook, scenario.state, after), f"at {hook}, the call's own rows")
        expected = after if scenario.hooks[hook] else scenario.state
        assert_same(committed_rows, expected, f"at {hook}, the committed rows")


def test_a_kill_at_a_hook_undoes_what_is_not_committed(operation):
    for scenario in operation.covering_scenarios():
        for hook in scenario.hooks:
            calls = [scenario.call.with_kill(hook)]
            check_calls(type(operation.program.target), operation.program.module, calls, scenario.state)


def test_the_error_of_a_hook_propagates_and_undoes_what_is_not_committed(operation):
    """The errors are those that a program may catch for reasons of its own."""
    errors = (OSError, TypeError, StopIteration, sqlite3.OperationalError, sqlite3.IntegrityError)
    operation.check(lambda scenario: check_failing_hooks(operation, scenario, errors), random_scenarios=15)


@pytest.mark.should
def test_a_base_exception_of_a_hook_is_treated_like_any_error(operation):
    errors = (Cancelled, KeyboardInterrupt, SystemExit, GeneratorExit)
    operation.check(lambda scenario: check_failing_hooks(operation, scenario, errors), random_scenarios=6)


def check_failing_hooks(operation, scenario, error_types):
    after = scenario.prediction.after
    if len(scenario.prediction.jobs.written) >= COPIES:
        error_types = error_types[:1]  # each takes as long as a hundred small scenarios
    for failing_hook, is_committed in scenario.hooks.items():
        for error_type in error_types:
            error = error_type(LOCKED)
            with operation.program.database(scenario.state) as database:
                with pytest.raises(error_type) as raised:
                    database.run(scenario.call, raise_once(error, at=failing_hook))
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


@pytest.mark.parametrize("begin", ["BEGIN", "BEGIN IMMEDIATE"], ids=["reader", "writer"])
def test_a_call_that_meets_a_lock_fails_and_changes_nothing(operation, begin):
    """A reader makes the COMMIT fail, and a writer the BEGIN. A call that has nothing to write may succeed."""

    def check(scenario):
        predicted = scenario.prediction
        hooks = []
        with operation.program.database(scenario.state) as database:
            with closing(sqlite3.connect(database.path, isolation_level=None)) as other:
                is_wal = other.execute("PRAGMA journal_mode").fetchall() == [("wal",)]  # there, a reader blocks nothing
                other.execute("BEGIN IMMEDIATE" if is_wal else begin)
                other.execute("SELECT * FROM sqlite_master").fetchall()
                CALL_LOG.comment(f"during the next call, another connection has run {begin} and a SELECT")
                try:
                    result = database.run(scenario.call, hooks.append)
                except sqlite3.OperationalError:
                    result = LOCKED

            if predicted.changes_state or result != LOCKED:
                assert_same(result, LOCKED if predicted.changes_state else predicted.result, f"{operation.name}()")
            if result == LOCKED or not scenario.hooks:
                assert "after-commit" not in hooks, f"{operation.name}() calls after-commit, but has not committed"
            database.check_rows(scenario.state)
            database.check_call(scenario.call)

    operation.check(check, random_scenarios=8)


def test_a_change_begins_with_the_write_lock_and_is_committed_at_once(operation):
    def check(scenario):
        statements = []
        committed = set()
        with operation.program.database(scenario.state) as database:

            def before_statement(sql):
                statements.append(" ".join(sql.upper().split()))
                if not database.con.in_transaction:  # within one, the program may hold the exclusive lock
                    committed.add(database.committed())

            database.con.set_trace_callback(before_statement)
            database.run(scenario.call)

        name = operation.name
        assert committed <= {scenario.state, scenario.prediction.after}, f"{name}() commits a part of its change first"
        if scenario.prediction.changes_state:
            assert any("BEGIN IMMEDIATE" in each for each in statements), f"{name}() writes without BEGIN IMMEDIATE"

    operation.check(check, random_scenarios=15)


def test_the_rows_are_selected_and_changed_within_one_begin_immediate(operation):
    """Both exercises prescribe this, and it leaves no room for a race. A query may read as it likes."""
    if not operation.program.target.is_shipped:
        pytest.skip("somebody else's solution may look before it locks; the rivals judge whether that is harmless")
    is_writer = bool(each_change(type(operation.program.target), operation.name))
    tables = re.compile(rf"\b({'|'.join(operation.program.target.model.State._fields)})\b", re.IGNORECASE)

    def touches_a_table(sql):
        return not sql.upper().lstrip().startswith("PRAGMA") and tables.search(re.sub(r"'[^']*'", "", sql))

    def check(scenario):
        begins = []
        outside = []
        with operation.program.database(scenario.state) as database:

            def before_statement(sql):
                verb, *_ = sql.upper().split()
                if verb == "BEGIN":
                    begins.append(" ".join(sql.upper().split()))
                elif is_writer and not database.con.in_transaction and touches_a_table(sql):
                    outside.append(" ".join(sql.split()))

            database.con.set_trace_callback(before_statement)
            database.run(scenario.call)

        assert not outside, f"{operation.name}() runs a statement outside its transaction\n{outside[0]}"
        assert len(begins) <= 1, f"{operation.name}() begins {len(begins)} transactions, expected one"
        if is_writer and begins:
            (begin,) = begins
            assert begin.startswith("BEGIN IMMEDIATE"), f"{operation.name}() runs {begin}, expected BEGIN IMMEDIATE"

    operation.check(check, random_scenarios=5)


@examples(20)
@given(data=st.data())
def test_a_call_and_its_rival_behave_as_if_one_came_first(operation, data):
    scenario, rival = data.draw(scenarios_with_a_rival(OPERATIONS[operation.name]))
    Race(scenario.state, scenario.call, (rival,)).check(operation.program)


@pytest.mark.parametrize("name", [Worker.name, Client.name])
def test_each_pair_of_transitions_behaves_as_if_one_came_first(programs, request, name):
    program = programs[name]
    pairs = each_pair(type(program.target))
    for step, rival in pairs:
        Race(step.before, step.call, (rival.call,)).check(program)
    summary = f"{program.target.file.name}: {len(pairs):,} races, for each pair of transitions"
    request.node.user_properties.append(("summary", summary))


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
