"""All rules have the same notion of a refusal, and of a success."""

from collections import Counter
from dataclasses import replace

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.units import Ending, Outcome
from fencepost.web.triage import evidence
from fencepost.web.triage.failures import Failure, FailureCause
from fencepost.web.triage.harm import Harm
from tests.web.triage.samples import deleted, double_submit, inserted, run_of, updated

LINE = inserted("line")
TAKEN = updated("job.state", "new", "taken")
LIKED = updated("post.likes", "0", "1")
RAISES = Outcome(Ending.REFUSED, "raises Gone", error="Gone")
CRASHES = Outcome(Ending.FAILED, "500", error="IntegrityError")

SUCCESSES = {
    "finds its row": (run_of([201], LINE, looks_for="line"), run_of([201, 200], LINE)),
    "finds its row, and has no content": (run_of([200], LINE, looks_for="line"), run_of([200, 204], LINE)),
    "finds its like": (run_of([201], LINE, LIKED, looks_for="line"), run_of([201, 200], LINE, LIKED)),
    "raises a quantity": (run_of([201], inserted("line", count="1")), run_of([201, 200], inserted("line", count="2"))),
    "adds to a count": (run_of([201], TAKEN), run_of([201, 200], TAKEN, updated("job.retries", "0", "1"))),
    "toggles": (run_of([204], deleted("line")), run_of([204, 201])),
    "gets another slug": (run_of(["/hello"], LINE), run_of(["/hello", "/hello-again"], LINE, LINE)),
}
REFUSALS = {
    "conflict": (run_of([201], LINE, looks_for="line"), run_of([201, 409], LINE)),
    "no job is left": (run_of([200], TAKEN), run_of([200, 204], TAKEN)),
    "registers first": (run_of([200], LINE, TAKEN, looks_for="line"), run_of([200, 204], LINE, TAKEN)),
    "stopped by no row": (run_of([201], LINE), run_of([201, 200], LINE)),
    "waiting list": (run_of([200], TAKEN), run_of([200, 202], TAKEN, inserted("waiting"))),
    "back order": (run_of([201], LINE, LIKED, looks_for="line"), run_of([201, 202], LINE, LINE, LIKED)),
    "the form again": (run_of(["/done"], LINE, looks_for="line"), run_of(["/done", 200], LINE)),
    "counts the attempt": (run_of(["/in"], TAKEN, LINE), run_of(["/in", "/out"], TAKEN, LINE, LINE)),
}


def is_error_to_fail(once, twice):
    race = run_of([once.results[0].response, CRASHES], *once.changes)
    harm = Harm(Symptom.SERVER_ERROR, "line", is_exception=True)
    return evidence.proof_of_race(harm, race, double_submit(once, twice), Scenario.DOUBLE_SUBMIT) is not None


@pytest.fixture(autouse=True)
def duplicate_key(monkeypatch):
    monkeypatch.setattr(evidence, "failure_of", lambda _: Failure("IntegrityError", FailureCause.DUPLICATE_KEY))


@pytest.mark.parametrize("case", SUCCESSES | REFUSALS)
def test_another_answer_is_a_refusal_for_all_rules_or_for_none(case):
    once, twice = (SUCCESSES | REFUSALS)[case]
    is_refusal = case in REFUSALS
    baseline = double_submit(once, twice)
    assert baseline.refused(twice) == [False, is_refusal]
    assert baseline.accepts_too_many(run_of([once.results[0].response] * 2)) == is_refusal
    assert is_error_to_fail(once, twice) != is_refusal


@pytest.mark.parametrize("answer", [RAISES, 410], ids=["an exception", "a status"])
def test_two_failures_are_not_two_successes(answer):
    baseline = double_submit(run_of([answer], TAKEN), run_of([answer, 200], TAKEN))
    assert not baseline.accepts_too_many(run_of([answer, answer], TAKEN))


def test_a_request_that_fails_in_any_case_loses_nothing_by_an_exception():
    assert not is_error_to_fail(run_of([401], LINE), run_of([401, 401], LINE))


@pytest.mark.parametrize(
    ("answer", "amounts", "is_gain"), [(200, [], True), (RAISES, [], False), (RAISES, ["n"], True)]
)
def test_the_surplus_row_of_a_failure_counts_only_if_it_has_an_amount(answer, amounts, is_gain):
    row = replace(inserted("line", n="5"), numbers=frozenset(amounts))
    baseline = double_submit(run_of([answer], TAKEN, row), run_of([answer, 409], TAKEN, row))
    race = run_of([answer, answer], TAKEN, row, row)
    harm = Harm(Symptom.DUPLICATE_ROWS, "line", Counter([row]))
    assert (evidence.proof_of_race(harm, race, baseline, Scenario.DOUBLE_SUBMIT) is not None) == is_gain


@pytest.mark.parametrize("case", SUCCESSES)
def test_for_a_regression_test_only_the_first_answer_is_accepted(case):
    once, twice = SUCCESSES[case]
    answer = double_submit(once, twice).answers[1].literal
    assert [answer.is_given_by(result) for result in twice.results] == [True, False]
