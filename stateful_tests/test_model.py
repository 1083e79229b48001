"""The model check: within the bounds of ``model/checker.py``, no sequence of calls breaks a guarantee."""

import faulthandler
import gc

import pytest

from chaos.targets import Client, Worker
from model import checker
from stateful_tests.execution.sequences import check_calls
from stateful_tests.reports.omissions import Unchecked

SCOPES = {
    "worker-one-job": (Worker, checker.one_job),
    "worker-deliveries": (Worker, checker.deliveries),
    "worker-several-jobs": (Worker, checker.several_jobs),
    "client": (Client, checker.events),
}


@pytest.fixture(autouse=True)
def _without_the_garbage_collector():
    """A search keeps what it builds, and has no cycles. Looking for those would take a fifth of its time."""
    gc.disable()
    yield
    gc.enable()


@pytest.mark.parametrize(("target", "scope_for"), SCOPES.values(), ids=SCOPES)
def test_guarantees(programs, request, target, scope_for):
    faulthandler.cancel_dump_traceback_later()  # the limit for a hang; a search is as long as its bounds make it
    scope = scope_for(request.config.getoption("widen", None) or 0)
    result = checker.check(scope)
    if result.counterexample:
        check_calls(target, programs[target.name].module, result.counterexample)
        pytest.fail("a guarantee fails in the search, but not when the calls are repeated; the model must be pure")
    summary = f"model/{target.name}.py: {result.states:,} states, {result.transitions:,} transitions ({scope})"
    if readers := [each.name for each in scope.operations if each.is_transaction and each.name not in result.writers]:
        summary += f"; no row was changed by {', '.join(readers)}"
    request.node.user_properties.append(("summary", summary))


@pytest.mark.parametrize("target", [Worker, Client], ids=lambda target: target.name)
def test_each_operation_that_has_hooks_writes_within_the_bounds(target):
    """A purge of jobs that are a minute old would keep every guarantee in a search that ends after 4 ms."""
    idle = {each.name for each in target.operations if each.prescribed_hooks}
    for scope in [scope_for() for each, scope_for in SCOPES.values() if each is target]:
        for *_, step in scope.search().paths(scope.max_calls):
            if step.changes_state:
                idle.discard(step.call.operation)
            if not idle:
                return
    raise Unchecked(
        f"in the model check, no call of {' or '.join(sorted(idle))} changes a row",
        "check the model of the operation, and give its arguments a `few` small values in model/arguments.py",
        "the bounds of the search are in model/checker.py",
    )
