"""Which errors the base revision excuses, and how the reports show that."""

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from fencepost.findings.diagnostics import Difference, Entry, Location, Role
from fencepost.findings.kinds import Symptom
from fencepost.storage.sql.summary import Verb
from fencepost.web.data.findings import Consequence, Scenario
from fencepost.web.data.obstacles import Blocked
from fencepost.web.data.options import Options
from fencepost.web.data.results import Edits, Pairs
from fencepost.web.data.rules import Rule
from fencepost.web.data.writes import DirectCall, ExaminedRun, ExaminedWrite, Protection, Use
from fencepost.web.reporting import json_report, page
from fencepost.web.reporting.base_revision import Age, Answer, Harm, Question, Survey
from tests.web.reporting.samples import TEST, crash, examined, race, report_of, results_of, text_of

OTHER_TEST = "test_shop.py::test_other"
PAIR = {"scenario": Scenario.PAIR, "endpoints": ["POST /buy", "POST /sell"], "guilty_endpoint": "POST /buy"}
BOTH_COLUMNS = frozenset({"product.stock", "product.price"})


def answer(error, *on_base, beside=(), outcomes=None, **changes):
    changes.setdefault("pairs", Pairs(raced={("POST /buy", "POST /sell"): [{TEST}]}))
    survey = Survey.of(results_of(*on_base, **changes), {TEST: True} if outcomes is None else outcomes, Path.cwd())
    return Question.about(error, results_of(error, *beside), Path.cwd()).answer(survey)


def in_helper(**changes):
    return race("helper", endpoints=["POST /buy"], **changes)


@pytest.mark.parametrize(
    ("error", "on_base"),
    [
        (race(), [race(line=3)]),
        (race(), [race(test=OTHER_TEST)]),
        (race(), [race(affects=BOTH_COLUMNS)]),
        (race(affects=BOTH_COLUMNS), [race(), race(affects=frozenset({"product.price"}))]),
        (race(), [race(symptom=Symptom.BROKEN)]),
        (in_helper(), [race()]),
        (race(**PAIR), [race(**PAIR | {"endpoints": ["POST /sell", "POST /buy"]})]),
    ],
    ids=["other line", "other test", "fewer columns", "in two findings", "milder", "moved", "pair in reverse"],
)
def test_an_error_is_old_if_the_base_shows_its_harm(error, on_base):
    assert answer(error, *on_base) == Answer(Age.OLD)


@pytest.mark.parametrize(
    ("error", "on_base"),
    [
        (race(), []),
        (race(), [race(rule=Rule.NO_EVIDENCE)]),
        (race(affects=BOTH_COLUMNS), [race()]),
        (race(symptom=Symptom.BROKEN), [race()]),
        (race(), [crash("buy", Symptom.BROKEN)]),
        (race(), [race(endpoints=["POST /sell"])]),
        (race(), [race(**PAIR)]),
        (in_helper(), [race(test=OTHER_TEST)]),
        (race("sell", **PAIR | {"guilty_endpoint": "POST /sell"}), [race(**PAIR)]),
    ],
    ids=["none", "note", "wider", "worse", "crash", "other endpoint", "only in a pair", "other code", "other culprit"],
)
def test_any_other_error_is_new(error, on_base):
    assert answer(error, *on_base) == Answer(Age.NEW)


def test_an_error_has_not_moved_if_it_is_still_at_its_old_place():
    assert answer(in_helper(), race(), beside=[race()]) == Answer(Age.NEW)


@pytest.mark.parametrize(
    ("error", "changes", "reason"),
    [
        (race(), {"outcomes": {}}, f"it has no {TEST}"),
        (race(), {"outcomes": {TEST: False}}, f"{TEST} does not pass there"),
        (race("sell"), {}, "it has no request to POST /sell"),
        (race(), {"endpoints": {"POST /buy": examined(Blocked("uses the network"))}}, "no request to POST /buy"),
        (race(), {"unfinished": 1}, "has not ended"),
        (
            race(**PAIR),
            {"endpoints": {"POST /sell": examined()}, "pairs": Pairs(left_out={("POST /buy", "POST /sell")})},
            "could not be raced",
        ),
    ],
)
def test_an_error_is_called_new_only_if_the_base_was_examined_for_it(error, changes, reason):
    found = answer(error, **changes)
    assert found.age is Age.UNKNOWN
    assert reason in found.reason


def losing(amount, **changes):
    error = race(consequence=Consequence.WRONG_NUMBER, **changes)
    difference = Difference("product.stock is", "0", "a run without the race gives", (str(amount),))
    return replace(error, diagnostic=replace(error.diagnostic, difference=difference))


@pytest.mark.parametrize(
    ("edited", "on_base", "age"),
    [
        ("buy", losing(25), Age.NEW),
        ("buy", losing(30), Age.OLD),
        ("buy", losing(25, test=OTHER_TEST), Age.OLD),
        ("sell", losing(25), Age.OLD),
    ],
    ids=["other amount", "same amount", "other request", "unchanged code"],
)
def test_an_edit_that_changes_what_a_race_loses_has_a_part_in_it(edited, on_base, age):
    results = results_of(losing(30), edits=Edits(functions={f"shop/views.py::{edited}"}))
    survey = Survey.of(results_of(on_base), {TEST: True}, Path.cwd())
    assert Question.about(losing(30), results, Path.cwd()).answer(survey).age is age


def test_a_test_that_fails_on_the_base_excuses_nothing():
    assert answer(race(), race(), outcomes={TEST: False}).age is Age.UNKNOWN


def test_the_base_also_runs_the_callers_that_may_protect_a_function():
    write = Use(Verb.UPDATE, "product", ())
    error = race(endpoints=["function buy"], direct_calls=[DirectCall("function buy", frozenset({write}))])
    runs = [
        ExaminedRun(name, is_discovered=False, writes=[ExaminedWrite(use, Protection.NONE, 0)])
        for name, use in [("POST /buy", write), ("POST /rate", write._replace(table="review"))]
    ]
    endpoints = {run.endpoint: replace(examined(), writing_tests={f"test of {run.endpoint}"}) for run in runs}
    results = results_of(error, race("buy"), race("rate"), examined_runs=runs, endpoints=endpoints)
    question = Question.about(error, results, Path.cwd())
    assert question.tests == {TEST, "test of POST /buy"}
    assert {topic.endpoints for topic in question.topics} == {("function buy",), ("POST /buy",)}


@pytest.mark.parametrize(
    ("changes", "edits", "is_old"),
    [
        ({"is_write_back": True}, Edits(changed_endpoints={"POST /sell"}), True),
        ({"is_write_back": True}, Edits(changed_endpoints={"POST /buy"}), False),
        ({"is_write_back": True}, Edits(reasons_for_all={"a setting has changed"}), False),
        ({}, Edits(changed_endpoints={"POST /sell"}), False),
    ],
    ids=["unchanged", "changed", "may have changed", "another race"],
)
def test_a_write_back_of_unchanged_code_is_old_without_a_run(changes, edits, is_old):
    error = race(**PAIR, **changes)
    found = Question.about(error, results_of(error, edits=edits), Path.cwd()).answer_without_run()
    assert (found and found.age) == (Age.OLD if is_old else None)


@pytest.mark.parametrize(
    ("error", "explored"),
    [
        (race(), {Scenario.DOUBLE_SUBMIT}),
        (race(contention="with product.stock set to 1"), {Scenario.RIVAL}),
        (crash("buy", Symptom.BROKEN), {Scenario.CRASH}),
        (race(**PAIR), set()),
    ],
)
def test_the_base_explores_only_the_scenario_of_an_error(error, explored):
    options = Options(focus=Question.about(error, results_of(error), Path.cwd()).topics)
    request = SimpleNamespace(endpoint="POST /buy", test=TEST)
    assert {scenario for scenario in Scenario if options.explores(request, scenario)} == explored
    assert not options.explores(SimpleNamespace(endpoint="POST /sell", test=TEST))
    assert not options.explores(SimpleNamespace(endpoint="POST /buy", test=OTHER_TEST))


def test_the_base_races_the_requests_of_the_same_tests():
    error = race(**PAIR, other_test=OTHER_TEST)
    options = Options(focus=Question.about(error, results_of(error), Path.cwd()).topics)
    buy = SimpleNamespace(endpoint="POST /buy", test=TEST)
    sell = SimpleNamespace(endpoint="POST /sell", test=OTHER_TEST)
    stranger = SimpleNamespace(endpoint="POST /sell", test="test_shop.py::test_third")
    assert [options.is_in_focus(each) for each in ([buy], [sell, buy])] == [True, True]
    assert [options.is_in_focus(each) for each in ([stranger], [buy, stranger])] == [False, False]


@pytest.mark.parametrize(("tests", "age"), [({TEST}, Age.NEW), ({TEST, OTHER_TEST}, Age.UNKNOWN)])
def test_a_pair_is_called_new_only_if_the_requests_of_its_own_tests_were_raced(tests, age):
    pairs = Pairs(raced={("POST /buy", "POST /sell"): [tests]})
    endpoints = {"POST /buy": examined(), "POST /sell": examined()}
    assert answer(race(**PAIR), endpoints=endpoints, pairs=pairs).age is age


def answered(answers, edits=None, **options):
    results = results_of(*(error for error, _ in answers), edits=edits or Edits())
    report = report_of(results, revision="main", **options)
    return replace(report, answers_of_base={Harm.of(error, Path.cwd()): each for error, each in answers})


def test_an_old_error_is_listed_and_does_not_fail_the_run():
    report = answered([(race(), Answer(Age.OLD))])
    assert report.status.exit_status == 0
    assert "old[lost-update]: POST /buy shows lost-update" in text_of(report)
    assert "no new findings, 1 old (on main, too)" in text_of(report)
    assert "Old errors" in page.render(report)
    (finding,) = json.loads(json_report.render(report))["findings"]
    assert (finding["harmful"], finding["accepted"], finding["old"]) == (True, False, True)


def test_an_old_error_fails_a_strict_run_after_the_new_ones():
    old = race("buy")
    new = race("sell")
    report = answered([(old, Answer(Age.OLD)), (new, Answer(Age.UNKNOWN, "it has no such test"))], strict=True)
    assert [cause.worst for cause in report.failing] == [new, old]
    assert "this error is old: the same requests show it on main" in text_of(report)
    assert "main could not show whether it has this error, too: it has no such test" in text_of(report)


def test_an_error_that_the_base_lacks_comes_first_even_if_its_lines_are_unchanged():
    doubtful = race("buy")
    new = race("sell")
    report = answered([(doubtful, Answer(Age.UNKNOWN, "it has no such test")), (new, Answer(Age.NEW))])
    assert [cause.worst for cause in report.failing] == [new, doubtful]


def test_the_lines_of_an_innocent_partner_do_not_make_an_error_the_pull_request_s_own():
    partner = Entry(Role.ACCESS, "UPDATE product", 1, Location("shop/views.py", 30, "sell", "product.save()"))
    error = race(**PAIR, short_timeline=[partner])
    edits = Edits(functions={"shop/views.py::sell"}, links={(TEST, "POST /sell"): "shop/views.py::sell"})
    assert "these lines have not changed, but POST /sell exposes them" in text_of(answered([(error, None)], edits))
    deadlock = replace(error, guilty_endpoint="")
    assert "these lines have not changed" not in text_of(answered([(deadlock, None)], edits))
