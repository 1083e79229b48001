"""A run deletes an accepted entry or a regression test only if it has looked for its finding."""

from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import Blocked
from fencepost.web.data.results import Exploration, Pairs
from fencepost.web.reporting.files import accept_findings, write_results
from fencepost.web.reporting.reach import Effort
from tests.web.reporting.samples import TEST, crash, examined, race, report_of, results_of, whole_suite

OTHER_TEST = "test_shop.py::test_other"
PAIR = race(scenario=Scenario.PAIR, other_test=OTHER_TEST)


def run(*findings, results=None, scope=None, **effort):
    """Return how many entries and regression tests there are afterwards."""
    findings = [replace(finding, regression_test="assert False") for finding in findings]
    scope = replace(whole_suite(outcomes={TEST: True, OTHER_TEST: True}), **(scope or {}))
    report = report_of(results_of(*findings, **(results or {})), scope=scope, effort=Effort(**effort))
    write_results(accept_findings(report))
    return Path("accepted.toml").read_text().count("\n[[finding]]"), len(list(Path("results").glob("regression_*")))


def bounded(scenario=Scenario.DOUBLE_SUBMIT, **depth):
    exploration = Exploration(scenario, 4, is_complete=False, **depth)
    return {"endpoints": {"POST /buy": replace(examined(), explorations=[exploration])}}


PARTIAL_RUNS = {
    "deselected": (race(), {"scope": {"outcomes": {OTHER_TEST: True}, "has_whole_files": False}}),
    "failed": (race(), {"scope": {"outcomes": {TEST: False}}}),
    "renamed and failed": (race(), {"scope": {"outcomes": {OTHER_TEST: False}}, "results": {"has_failed_tests": True}}),
    "unchanged": (race(), {"scope": {"has_all_requests": False}}),
    "interrupted": (race(), {"scope": {"is_finished": False}}),
    "out of time": (race(), {"results": {"unfinished": 1, "is_out_of_time": True}}),
    "obstacle": (race(), {"results": {"endpoints": {"POST /buy": examined(Blocked("uses the network"))}}}),
    "some windows": (race(), {"results": bounded()}),
    "lower budget": (race(), {"results": bounded(covers_windows=True), "budget": 2}),
    "some crash points": (crash("buy"), {"results": bounded(Scenario.CRASH)}),
    "one test of a pair": (PAIR, {"scope": {"outcomes": {TEST: True}, "has_whole_files": False}}),
    "another request stands in": (
        race(),
        {
            "results": {
                "endpoints": {"POST /buy": replace(examined(), writing_tests={TEST}, examined_tests={OTHER_TEST})}
            }
        },
    ),
    "no pairs": (PAIR, {"has_pairs": False}),
    "pair left out": (PAIR, {"results": {"pairs": Pairs(left_out={("POST /buy",)})}}),
}


@pytest.mark.slow
@pytest.mark.parametrize(("finding", "partial"), PARTIAL_RUNS.values(), ids=PARTIAL_RUNS)
def test_a_partial_run_deletes_nothing(finding, partial):
    assert run(finding) == (1, 1)
    assert run(**partial) == (1, 1)
    assert run() == (0, 0)


def test_a_pair_from_other_tests_deletes_nothing():
    pair = ("POST /buy", "PUT /a")
    run(replace(PAIR, endpoints=pair))
    for tests, left in [({TEST, "test_shop.py::test_third"}, 1), ({TEST, OTHER_TEST}, 0)]:
        assert run(results={"endpoints": {"PUT /a": examined()}, "pairs": Pairs(raced={pair: [tests]})}) == (left, left)


def test_what_a_higher_budget_has_found_takes_that_budget_to_delete():
    run(race(), budget=50)
    assert run(results=bounded(covers_windows=True)) == (1, 1)
    assert run(results=bounded(covers_windows=True), budget=50) == (0, 0)


def test_a_regression_test_replaces_its_own_but_no_other_of_the_same_name():
    run(race())
    scope = {"outcomes": {OTHER_TEST: True}, "has_whole_files": False}
    for _ in range(2):
        assert run(race(subject="voucher", test=OTHER_TEST), scope=scope, results=bounded()) == (2, 2)


def test_a_regression_test_of_release_0_7_is_deleted_only_by_a_full_run():
    run(race())
    (path,) = Path("results").glob("regression_*")
    path.write_text(f"# Fencepost wrote {path.name}. The next run deletes it, unless you rename it.\n")
    assert run(has_all_endpoints=False) == (0, 1)
    assert run() == (0, 0)
