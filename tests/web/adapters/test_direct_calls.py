"""Functions that a test calls directly are units of work, without any configuration."""

import contextlib
import functools
import inspect
import warnings
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest
from asgiref.sync import async_to_sync, sync_to_async
from django.utils.functional import SimpleLazyObject

from fencepost.web.adapters.direct import rewriting
from fencepost.web.adapters.direct.callees import functions_behind, is_async
from fencepost.web.adapters.direct.mirrors import as_called_from
from fencepost.web.adapters.direct.rewriting import CallWatch
from fencepost.web.recording.unrecorded import UNRECORDED


def errors_by_place(outcome):
    return {each["location"]["function"]: each for each in outcome.report["findings"] if each["harmful"]}


@pytest.mark.slow
def test_only_the_outermost_functions_under_test_are_examined(project):
    outcome = project("django_direct").run()
    assert "10 passed" in outcome.output
    errors = errors_by_place(outcome)
    assert {place: each["symptom"] for place, each in errors.items()} == {
        "Sack.grind": "applied-twice",
        "Counter.__getattr__.hand_out": "accepted-twice",
        "weigh": "lost-update",
        "tip": "lost-update",
    }
    assert "is 114; a run without the race leaves 107" in errors["Sack.grind"]["difference"]
    assert errors["tip"]["endpoints"] == ["POST mill.views.tip"]
    assert "this assumes that two processes call the function at once" in outcome.summary
    assert outcome.examined - outcome.symptoms().keys() == {
        "POST /fee",
        "function mill.models.Farmer.owe",
        "function mill.models.Sack.bill",
        "function mill.services.add_fee",
        "function mill.services.add_opening_balance",
        "function mill.services.first_sack",
        "function mill.services.lend_under_lock",
    }
    notes = {each["location"]["function"]: each["rule"] for each in outcome.report["findings"] if not each["harmful"]}
    assert notes == {"add_opening_balance": "arrangement", "first_sack": "arrangement"}
    assert outcome.report["dismissed"]["safe-caller"].keys() == {
        "function mill.models.Farmer.owe",
        "function mill.services.add_fee",
    }
    assert outcome.report["errors"] == [f"function mill.services.waive {UNRECORDED}"]


@pytest.mark.slow
def test_a_method_goes_from_red_to_green(project):
    mill = project("django_direct")
    mill.keep_regression_tests(mill.run("-k", "unsaved"))
    assert mill.run_regression_tests() == (["flour is 114, not 107"], 0)
    mill.edit(
        [
            ("mill/models.py", "not self.is_ground", "not Sack.objects.select_for_update().get(pk=self.pk).is_ground"),
            ("test_mill.py", "assertNumQueries(4)", "assertNumQueries(5)"),
        ]
    )
    assert mill.run_regression_tests() == ([], 1)
    assert mill.run("test_mill.py", "-k", "unsaved").exit_status == 0


@pytest.mark.slow
def test_a_function_gets_a_transaction_that_it_needs_only_if_its_test_or_production_has_one(project):
    mill = project("django_direct")
    mill.edit([("test_mill.py", "with transaction.atomic():", "if True:")])
    isolated = mill.run("-k", "needs_a_transaction")
    assert (isolated.exit_status, "so it was given one" in isolated.summary) == (0, True)

    mill.edit([("test_mill.py", ", TestCase", ", TransactionTestCase as TestCase")])
    without = mill.run("-k", "needs_a_transaction")
    assert "TransactionManagementError" in without.summary
    assert without.exit_status == 2
    assert mill.run("-k", "needs_a_transaction", "--fencepost-setting=ATOMIC_REQUESTS=True").exit_status == 0


@pytest.mark.slow
@pytest.mark.usefixtures("django_on_postgres")
def test_an_unreadable_argument_does_not_abort_the_transaction_of_its_test(project):
    mill = project("django_direct")
    drop = "transaction.get_connection().cursor().execute('ALTER TABLE mill_farmer DROP flour')"
    mill.edit([("test_mill.py", "self.farmer.owe(5)", f"{drop}; self.farmer.owe(5)")])
    outcome = mill.run("-k", "helper_of_a_method or unsaved")
    assert "2 passed" in outcome.output
    assert "is 114; a run without the race leaves 107" in errors_by_place(outcome)["Sack.grind"]["difference"]


@pytest.mark.slow
def test_each_actor_has_its_own_session_and_instances(project):
    outcome = project("sqlalchemy_direct").run()
    assert outcome.symptoms() == {
        "function ferry.count_trip": {"lost-update"},
        "function ferry.count_repair": {"lost-update"},
        "function ferry.take_fare": {"lost-update"},
        "function ferry.burn_fuel": {"lost-update"},
        "function ferry.give_tip": {"lost-update"},
        "POST ferry.book": {"accepted-twice"},
    }
    assert outcome.examined == {*outcome.symptoms(), "function ferry.refuel"}


def watching(function, config, intercept=lambda callee, *_: callee):
    item = SimpleNamespace(function=function, name=function.__name__, path=Path(__file__), config=config)
    return CallWatch(item, intercept)


class Sample(dict):
    def helper(self):
        return super().get("absent", abs(-1))

    @mock.patch("os.altsep", "")
    def check(self):
        assert self.helper() == len(locals()) + 1


def test_a_watched_test_behaves_as_before(pytestconfig):
    callees = []
    code = Sample.helper.__code__
    watch = watching(Sample.check, pytestconfig, lambda callee, *_: callees.append(callee) or callee)
    with watch, pytest.raises(AssertionError, match="where 1 = helper"):
        Sample().check()
    assert {abs, len, super} <= set(callees)
    assert Sample.helper.__code__ is code


def test_code_that_differs_from_its_source_is_left_alone(pytestconfig):
    def instrumented():
        return abs(-1000)

    instrumented.__code__ = instrumented.__code__.replace(co_names=("str",))
    with watching(instrumented, pytestconfig):
        assert instrumented() == "-1000"


@pytest.mark.parametrize("module", [contextlib, inspect, mock])
def test_each_function_of_real_code_gets_its_own_counterpart(module):
    rewritten = rewriting._rewritten_code(module.__file__, None)
    assert len(rewritten) > 50
    for old, new in rewritten.items():
        assert (new.co_qualname, new.co_freevars, new.co_flags) == (old.co_qualname, old.co_freevars, old.co_flags)


def test_a_warning_still_names_the_line_of_the_test():
    def deprecated():
        warnings.warn("old", stacklevel=2)

    frame = inspect.currentframe()
    line, call = frame.f_lineno, as_called_from(frame, deprecated, is_async=False)
    with pytest.warns(UserWarning, match="old") as caught:
        call()
    assert (caught[0].filename, caught[0].lineno) == (__file__, line)


def test_a_function_is_found_behind_its_wrappers():
    def function():
        pass

    wrappers = [functools.partial(function), lambda: function(), sync_to_async(function)]  # noqa: PLW0108 - a closure
    wrappers.append(async_to_sync(wrappers[-1]))
    assert [functions_behind(each)[-1] for each in wrappers] == [function] * 4
    assert list(map(is_async, wrappers)) == [False, False, True, False]
    assert functions_behind(SimpleLazyObject(pytest.fail)) == []
