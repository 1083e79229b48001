"""Each fault hook is where it is declared to be, and a kill or an error there leaves what is committed by then."""

import sqlite3

import pytest

from chaos.callbacks import Bare, Cancelled
from chaos.process import LOCKED
from model.comparison import assert_same
from model.operations import OPERATIONS, PRESCRIBED_HOOKS
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.sequences import check_calls

pytestmark = pytest.mark.slow

ADDED_HOOKS = {hook for each in OPERATIONS.values() for hook in each.hooks} - set(PRESCRIBED_HOOKS)
"""Any call may reach these, since one function may pass its ``fault`` on to another."""


def test_a_call_reaches_its_hooks_and_they_see_what_the_model_expects(hooked):
    def check(scenario):
        check_hooks(hooked, scenario, answer=True)
        if scenario.hooks:  # the answer can matter only if a hook is reached
            check_hooks(hooked, scenario, answer=False)

    hooked.check(check, random_scenarios=40)


def check_hooks(operation, scenario, answer):
    target = operation.program.target
    after = scenario.prediction.after
    called = []
    first_sights = {}
    with operation.program.database(scenario.state) as database:

        def fault(hook):
            called.append(hook)
            first_sights.setdefault(hook, (target.read(database.con), database.committed()))
            return answer  # which means nothing

        assert_same(database.run(scenario.call, fault), scenario.prediction.result, f"{operation.name}()")
        database.check_rows(after)

    # A function with several transactions may reach the hooks of each.
    optional = ADDED_HOOKS if operation.declaration.is_transaction else {*ADDED_HOOKS, *PRESCRIBED_HOOKS}
    called = [hook for hook in called if hook not in optional]
    assert called == list(scenario.hooks), (
        f"{operation.name}() calls the hooks {called}, expected {list(scenario.hooks)}\n"
        "model/operations.py declares the hooks; a call has none if its model returns the same state, or None"
    )
    for hook, (own_rows, committed_rows) in first_sights.items():
        if hook in scenario.hooks:
            assert_same(own_rows, target.model.seen_at(hook, scenario.state, after), f"at {hook}, the call's own rows")
        if hook in operation.declaration.hooks:
            assert_same(committed_rows, scenario.state_at(hook), f"at {hook}, the committed rows")


def hooks_reached(operation, scenario):
    """Return the prescribed hooks that the call must reach, and the other declared ones that it does reach."""
    others = [hook for hook in operation.declaration.hooks if hook not in operation.declaration.prescribed_hooks]
    called = []
    if others:
        with operation.program.database(scenario.state) as database:
            database.run(scenario.call, called.append)
    return [
        hook for hook in operation.declaration.hooks if hook in scenario.hooks or (hook in others and hook in called)
    ]


def test_a_kill_at_a_hook_undoes_what_is_not_committed(hooked):
    for scenario in hooked.covering_scenarios():
        for hook in hooks_reached(hooked, scenario):
            calls = [scenario.call.with_kill(hook)]
            check_calls(type(hooked.program.target), hooked.program.module, calls, scenario.state)


@pytest.mark.should
def test_any_callable_can_be_a_hook(hooked):
    for scenario in hooked.covering_scenarios():
        if expected := hooks_reached(hooked, scenario):
            fault = Bare()
            with hooked.program.database(scenario.state) as database:
                database.run(scenario.call, fault)
            assert [hook for hook in expected if hook not in fault.arguments] == []
            return


def test_the_error_of_a_hook_propagates_and_undoes_what_is_not_committed(operation):
    """The errors are those that a program may catch for reasons of its own."""
    errors = (OSError, TypeError, StopIteration, sqlite3.OperationalError, sqlite3.IntegrityError)
    operation.check(lambda scenario: check_failing_hooks(operation, scenario, errors), random_scenarios=15)


@pytest.mark.should
def test_a_base_exception_of_a_hook_is_treated_like_any_error(operation):
    errors = (Cancelled, KeyboardInterrupt, SystemExit, GeneratorExit)
    operation.check(lambda scenario: check_failing_hooks(operation, scenario, errors), random_scenarios=6)


@pytest.mark.should
def test_an_error_propagates_even_if_the_transaction_has_already_ended(operation):
    for scenario in [each for each in operation.covering_scenarios() if each.hooks][:1]:
        hook = hooks_reached(operation, scenario)[0]
        with operation.program.database(scenario.state) as database:

            def fault(reached, hook=hook, con=database.con):
                if reached == hook:
                    con.rollback()  # as SQLite does by itself when the disk is full
                    raise OSError("the original error")

            with pytest.raises(OSError, match="the original error"):
                database.run(scenario.call, fault)
            database.check_rows(scenario.state_at(hook))


def check_failing_hooks(operation, scenario, error_types):
    if scenario.has_many_rows:
        error_types = error_types[:1]  # each takes as long as a hundred small scenarios
    for failing_hook in hooks_reached(operation, scenario):
        for error_type in error_types:
            error = error_type(LOCKED)
            with operation.program.database(scenario.state) as database:
                with pytest.raises(error_type) as raised:
                    database.run(scenario.call, raise_once(error, at=failing_hook))
                assert raised.value is error
                database.check_rows(scenario.state_at(failing_hook))
                database.check_call(scenario.call)


def raise_once(error, at):
    """Return a ``fault`` that raises at this hook. A call that wrongly tries again would then succeed."""
    errors = [error]

    def fault(hook):
        if hook == at and errors:
            CALL_LOG.comment(f"the hook {hook} raises {error!r}")
            raise errors.pop()

    return fault
