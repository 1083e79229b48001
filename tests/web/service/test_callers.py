"""A function that a test calls directly is left to its callers."""

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.findings.kinds import Symptom
from fencepost.storage.sql.summary import Verb
from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import Blocked
from fencepost.web.data.results import EndpointResult
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import FunctionName
from fencepost.web.data.writes import DirectCall, ExaminedRun, ExaminedWrite, Protection, Use
from fencepost.web.service.callers import leave_to_callers
from tests.web.reporting.samples import race, results_of

NONE, POSSIBLE, CERTAIN = Protection


def write(functions, table="t"):
    """Return a write through functions with names of one letter, the innermost first."""
    return Use(Verb.UPDATE, table, tuple(CallSite("app.py", 1, name) for name in functions))


def run(functions, protection, *, commits=(1,)):
    """Return the run of the last function, with a write to ``t`` and perhaps one to ``u``. An ``R`` is a request."""
    writes = [
        ExaminedWrite(write(functions, table), protection, time) for table, time in zip("tu", commits, strict=False)
    ]
    return ExaminedRun(functions[-1], is_discovered=functions[-1] != "R", writes=writes)


def rule_after(runs, tables="t", **changes):
    calls = [DirectCall("f", frozenset(write("f", table) for table in tables))]
    results = results_of(race(direct_calls=calls, **changes), examined_runs=runs)
    leave_to_callers(results)
    (rule,) = [*(finding.rule for finding in results.findings), *results.endpoint("POST /buy").dismissals]
    return rule


@pytest.mark.parametrize(
    ("runs", "rule"),
    [
        pytest.param([], Rule.HARM, id="no caller"),
        pytest.param([run("f", CERTAIN)], Rule.HARM, id="itself"),
        pytest.param([run("gR", CERTAIN)], Rule.HARM, id="other writes"),
        pytest.param([run("fR", CERTAIN)], Rule.SAFE_CALLER, id="a safe caller"),
        pytest.param([run("fR", POSSIBLE)], Rule.CALLER, id="a doubtful caller"),
        pytest.param([run("fR", NONE)], Rule.HARM, id="an unsafe caller"),
        pytest.param([run("fg", CERTAIN), run("fh", NONE)], Rule.HARM, id="one of each"),
        pytest.param([run("fg", NONE), run("fgh", CERTAIN)], Rule.SAFE_CALLER, id="a lock further out"),
    ],
)
def test_callers_vouch_for_a_race_only_as_far_as_all_of_them_protect_its_writes(runs, rule):
    assert rule_after(runs) is rule


def test_a_lock_is_no_proof_against_another_endpoint_and_an_exception_may_be_caught():
    assert rule_after([run("fR", CERTAIN)], scenario=Scenario.PAIR) is Rule.CALLER
    assert rule_after([run("fR", NONE)], is_exception=True) is Rule.CALLER
    assert rule_after([], is_exception=True) is Rule.HARM


@pytest.mark.parametrize(
    ("commits", "symptom", "rule"),
    [
        ((1, 1), Symptom.HALF_DONE, Rule.SAFE_CALLER),
        ((1, 1), Symptom.EFFECT_TWICE, Rule.CALLER),
        ((1, 2), Symptom.HALF_DONE, Rule.CALLER),
        ((1,), Symptom.HALF_DONE, Rule.HARM),
    ],
)
def test_a_caller_vouches_for_a_crash_with_one_transaction_around_all_writes(commits, symptom, rule):
    runs = [run("fR", NONE, commits=commits)]
    assert rule_after(runs, "tu", scenario=Scenario.CRASH, symptom=symptom) is rule


@pytest.mark.parametrize(("tables", "is_listed"), [("t", False), ("tu", True)])
def test_a_function_that_cannot_be_replayed_is_listed_unless_a_caller_has_made_all_of_its_writes(tables, is_listed):
    missed = {write("f", table) for table in tables}
    function = EndpointResult(1, obstacles=[Blocked("")], discovered=FunctionName("app.py", "f"), missed_writes=missed)
    results = results_of(endpoints={"f": function}, examined_runs=[run("fR", NONE)])
    leave_to_callers(results)
    assert ("f" in results.endpoints) is is_listed


@pytest.mark.parametrize("protection", [POSSIBLE, CERTAIN])
@pytest.mark.parametrize(("column", "is_error"), [("product.stock", True), ("product.views", False)])
def test_a_caller_whose_own_race_does_the_same_harm_vouches_for_nothing(protection, column, is_error):
    of_function = race(direct_calls=[DirectCall("f", frozenset({write("f")}))])
    of_caller = race(endpoints=["R"], affects=frozenset({column}), rule=Rule.NO_EVIDENCE)
    results = results_of(of_function, of_caller, examined_runs=[run("fR", protection)])
    leave_to_callers(results)
    assert any(finding.is_harmful for finding in results.findings) == is_error
