"""An entry accepts one race, whichever test shows it, and no other."""

import random
from dataclasses import replace

import pytest

from fencepost.findings.accepted import parse, render
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.results import Pairs
from tests.web.reporting.samples import accepting, examined, race, report_of, results_of, text_of, trail, whole_suite

HARMS = [
    None,
    {},
    {"affects": frozenset({"product.stock", "product.sales"})},
    {"symptom": Symptom.ACCEPTED_TWICE},
    {"symptom": Symptom.EFFECT_TWICE, "subject": "charge", "affects": frozenset({"charge"})},
]
"""What one race can do with the rows of a test."""


def stored(entries):
    return parse(render(replace(entry, reason=entry.reason or "known") for entry in entries))


class Suite:
    """Four endpoints with three tests each. They share two functions, and the last endpoint takes a lock."""

    def __init__(self, rng):
        self.rng = rng
        self.functions = {f"POST /{name}": rng.choice(["debit", "credit"]) for name in "abcd"}
        self.code = {endpoint: f"the code of {endpoint}" for endpoint in self.functions}
        self.locked = {"POST /d"}
        self.harms = {
            endpoint: {f"test_shop.py::test_{endpoint[-1]}{n}": rng.choice(HARMS if n else HARMS[1:]) for n in range(3)}
            for endpoint in self.functions
        }

    def run(self, entries=(), *, is_shuffled=False):
        """Return the report of a run, in which the first request of each endpoint stands in for the others."""
        results = results_of()
        for endpoint, harms in self.harms.items():
            test = self.rng.choice(list(harms)) if is_shuffled else min(harms)
            results.endpoints[endpoint] = replace(examined(), writing_tests=set(harms), examined_tests={test})
            if harms[test] is not None and endpoint not in self.locked:
                origin = {"endpoints": [endpoint], "test": test, "trail": trail(self.code[endpoint])}
                results.findings.append(race(self.functions[endpoint], **origin, **harms[test]))
        outcomes = {test: True for harms in self.harms.values() for test in harms}
        return report_of(results, entries, whole_suite(outcomes=outcomes))

    def accept(self, entries=(), **order):
        return parse(render(self.run(entries, **order).acceptance.updated_entries(with_notes=False)))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(100))
def test_no_order_and_no_rename_makes_a_race_new_but_a_lost_lock_does(seed):
    suite = Suite(random.Random(seed))
    entries = stored(suite.accept())
    for _ in range(4):
        assert suite.run(entries, is_shuffled=True).failing == []
        entries = suite.accept(entries, is_shuffled=True)
        assert {entry.reason for entry in entries} == {"known"}
        assert suite.run(entries).failing == []

    suite.functions = {endpoint: name.replace("debit", "withdraw") for endpoint, name in suite.functions.items()}
    assert suite.run(entries, is_shuffled=True).failing == []
    entries = suite.accept(entries, is_shuffled=True)
    suite.locked = set()
    assert [cause.endpoints for cause in suite.run(entries).failing] == [["POST /d"]]


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"test": "test_shop.py::test_other", "trail": trail("edited")},
        {"other_test": "test_shop.py::test_other", "endpoints": ["POST /buy", "PUT /new"]},
    ],
    ids=["its own test", "edited code", "a new partner"],
)
def test_a_wider_harm_is_new_unless_only_the_test_differs(changes):
    old = race(trail=trail("code"))
    assert report_of(results_of(replace(old, **HARMS[2], **changes)), stored(accepting(old))).failing


@pytest.mark.parametrize("function", ["buy", "pay"])
def test_the_innocent_partner_of_a_pair_is_not_accepted(function):
    pair = race(scenario=Scenario.PAIR, endpoints=["POST /pay", "POST /buy"], guilty_endpoint="POST /buy")
    entries = stored(accepting(pair))
    assert report_of(results_of(race(function, endpoints=["POST /pay"])), entries).failing
    assert not report_of(results_of(replace(pair, endpoints=["PUT /other", "POST /buy"])), entries).failing


@pytest.mark.parametrize("others", [[], [race("pay", affects=frozenset({"product.price"}))]])
def test_a_pair_stays_accepted_if_the_other_request_gets_the_blame(others):
    def blaming(name):
        return race(name, scenario=Scenario.PAIR, endpoints=["POST /buy", "POST /pay"], guilty_endpoint=f"POST /{name}")

    entries = [replace(entry, reason=entry.key.place) for entry in accepting(blaming("buy"), *others)]
    report = report_of(results_of(blaming("pay"), *others), entries)
    assert not report.failing
    assert {each.reason for each in report.acceptance.updated_entries(with_notes=False)} == {
        each.reason for each in entries
    }


def test_a_pair_of_release_0_9_applies_at_its_place_and_follows_no_partner():
    pair = race(scenario=Scenario.PAIR, endpoints=["POST /pay", "POST /buy"], guilty_endpoint="POST /buy")
    entries = parse(render(accepting(pair)).replace('guilty = ["POST /buy"]', ""))
    report = report_of(results_of(pair, race(), pairs=Pairs(left_out={("POST /buy",)})), entries)
    assert not report.failing
    assert [each.guilty for each in report.acceptance.updated_entries(with_notes=False)] == [("POST /buy",)]
    assert report_of(results_of(race("pay")), entries).failing


@pytest.mark.parametrize(("fingerprint", "is_accepted"), [("middleware", True), ("another caller", False)])
def test_any_get_stands_in_for_one_with_the_same_code(fingerprint, is_accepted):
    entries = stored(accepting(race(endpoints=["GET /a"], trail=trail("middleware"))))
    found = race(endpoints=["GET /b"], trail=trail(fingerprint))
    results = results_of(found, endpoints={"GET /a": examined()})
    assert report_of(results, entries).acceptance.accepts(found) == is_accepted


def test_a_likely_entry_is_named_and_hands_over_its_reason():
    entries = stored(accepting(race("rent", trail=trail("old"))))
    report = report_of(results_of(race("hire", trail=trail("edited"))), entries)
    assert report.failing
    assert "this may be what is accepted in shop/views.py::rent" in text_of(report)
    updated = report.acceptance.updated_entries(with_notes=False)
    assert [(each.key.place, each.reason) for each in updated] == [("shop/views.py::hire", "known")]


def test_a_partner_that_was_left_out_is_not_new_unless_it_was_edited():
    old = race(trail=trail("code"))
    survey = report_of(results_of(old, pairs=Pairs(left_out={("POST /buy", "PUT /old"), ("POST /a", "PUT /new")})))
    entries = stored(survey.acceptance.updated_entries(with_notes=False))

    def against(partner):
        pair = {
            "endpoints": [partner, "POST /buy"],
            "guilty_endpoint": "POST /buy",
            "other_test": "test_shop.py::test_put",
        }
        return results_of(replace(old, scenario=Scenario.PAIR, **pair, **HARMS[2]))

    assert not report_of(against("PUT /old"), entries).failing
    assert report_of(against("PUT /new"), entries).failing
    edited = against("PUT /old")
    edited.edits.links["test_shop.py::test_put", "PUT /old"] = "shop/views.py::put"
    assert report_of(edited, entries).failing


def test_a_renamed_test_excuses_no_wider_harm():
    old = race(trail=trail("code"))
    renamed = replace(old, test="test_shop.py::test_renamed", **HARMS[2])
    scope = whole_suite(outcomes={renamed.test: True})
    assert report_of(results_of(renamed), stored(accepting(old)), scope).failing
    scope.outcomes[old.test] = True
    assert not report_of(results_of(renamed), stored(accepting(old)), scope).failing


def test_an_accepted_race_that_has_changed_comes_after_a_new_bug():
    old = race("buy", Symptom.ACCEPTED_TWICE)
    results = results_of(replace(old, **HARMS[2]), race("pay"))
    results.edits.functions = {"shop/views.py::buy"}
    assert [cause.endpoints for cause in report_of(results, stored(accepting(old))).failing] == [
        ["POST /pay"],
        ["POST /buy"],
    ]
