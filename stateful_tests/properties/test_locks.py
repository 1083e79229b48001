"""A call that meets a lock either fails and changes nothing, or does what it would have done without the lock."""

from functools import partial

import pytest

from chaos.process import LOCKED
from model.comparison import assert_same
from stateful_tests.execution.locks import LOCKS, lock_on, unless_locked

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("begin", LOCKS.values(), ids=LOCKS)]

MAX_STATEMENTS = 30
"""A call that waits in a loop may run hundreds."""


def test_a_call_that_meets_a_lock_fails_and_changes_nothing(operation, begin):
    """A call that has nothing to write may succeed."""

    def check(scenario):
        predicted = scenario.prediction
        hooks = []
        with operation.program.database(scenario.state) as database:
            with lock_on(database, begin) as lock:
                lock.take()
                result = unless_locked(partial(database.run, scenario.call, hooks.append))
            if predicted.changes_state or result != LOCKED:
                assert_same(result, LOCKED if predicted.changes_state else predicted.result, f"{operation.name}()")
            if result == LOCKED or not scenario.hooks:
                assert "after-commit" not in hooks, f"{operation.name}() calls after-commit, but has not committed"
            database.check_rows(scenario.state)
            database.check_call(scenario.call)

    operation.check(check, random_scenarios=8)


def test_a_call_takes_effect_at_most_once_if_a_lock_ends_while_it_waits(operation, begin):
    for scenario in operation.covering_scenarios():
        if not scenario.has_many_rows:
            check_ending_locks(operation, scenario, begin)


def check_ending_locks(operation, scenario, begin):
    """Release the lock before each statement in turn. A program may try again, but not on top of its first try."""
    for statements in range(1, MAX_STATEMENTS):
        with operation.program.database(scenario.state) as database, lock_on(database, begin) as lock:
            lock.take(for_statements=statements)
            result = unless_locked(partial(database.run, scenario.call))
            if lock.is_held:
                return
            if result == LOCKED:
                database.check_rows(scenario.state)
            else:
                assert_same(result, scenario.prediction.result, f"{operation.name}()")
                database.check_rows(scenario.prediction.after)
