"""What the search for fixes concludes from its retests."""

from collections import Counter
from types import SimpleNamespace
from unittest import mock

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.edits import UniqueConstraint
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.jobs import JobState, ReplayJob
from fencepost.web.data.results import Results
from fencepost.web.data.retests import Behavior, Conduct
from fencepost.web.data.rules import Rule
from fencepost.web.execution.changes import Change, ChangeType
from fencepost.web.service import fixes


def finding(rule=Rule.HARM, subject="seats"):
    return Finding(
        symptom=Symptom.DUPLICATE_ROWS,
        scenario=Scenario.DOUBLE_SUBMIT,
        subject=subject,
        affects=frozenset({subject}),
        rule=rule,
        endpoints=["POST /book"],
        test="test",
        diagnostic=SimpleNamespace(location=None, message=subject),
        schedule=(),
        remedies=[(UniqueConstraint("seats", ("number",)),)],
    )


def state(*findings, status="200", word="booked", scenario=Scenario.DOUBLE_SUBMIT):
    behavior = Behavior([Counter([status])], (frozenset({word, object()}), frozenset({word, object()})))
    return JobState(Results(findings=list(findings)), conduct=Conduct({(scenario, ""): behavior}, tables={"seats"}))


def job(endpoint):
    request = SimpleNamespace(test="test", endpoint=endpoint, ordinal=1, typed_words=frozenset({"7"}))
    return ReplayJob(requests=[request], features=frozenset())


def end_retests(search, batch, result):
    for retest, (branch,) in batch:
        branch.close()
        search.note_end(retest, (), result)


def fix_after(search, result):
    search.note_end(job("POST /book"), [mock.Mock()], state(finding()))
    while batch := search.next_batch([finding()]):
        end_retests(search, batch, result)
    return search.fixes.of(finding())


@pytest.mark.parametrize(
    "result",
    [
        pytest.param(state(status="409"), id="another status"),
        pytest.param(state(word="sorry"), id="another body"),
        pytest.param(state(finding()), id="the same error"),
        pytest.param(state(finding(Rule.NO_EVIDENCE)), id="the error as a note"),
        pytest.param(state(finding(subject="bills")), id="another error"),
        pytest.param(state(scenario=Scenario.TWO_USERS), id="only another scenario"),
        pytest.param(JobState(), id="nothing"),
    ],
)
def test_a_remedy_is_no_fix_if_its_retest_has(result):
    assert fix_after(fixes.FixSearch(), result) is None


@pytest.mark.parametrize(("value", "is_fix"), [("0", False), ("", False), ("7", True), ("NULL", True)])
def test_a_constraint_is_no_fix_if_another_request_sets_its_column_to_a_constant(value, is_fix):
    search = fixes.FixSearch()
    change = Change(ChangeType.UPDATE, "seats", "id=1", "number", "3", value)
    search.note_end(job("POST /move"), [mock.Mock()], state(status=change))
    search.note_end(job("POST /book"), [mock.Mock()], state(finding()))
    while batch := search.next_batch([finding()]):
        for retest in batch:
            is_move = retest[0].endpoint == "POST /move"
            end_retests(search, [retest], state(status=change) if is_move else state())
    assert bool(search.fixes.of(finding())) is is_fix


def test_a_fix_names_its_new_notes_and_the_jobs_that_were_not_kept(monkeypatch):
    monkeypatch.setattr(fixes, "MAX_KEPT_JOBS", 1)
    search, checkpoint = fixes.FixSearch(), mock.Mock()
    search.note_end(job("POST /add"), [checkpoint], state())
    fix = fix_after(search, state(finding(Rule.NO_EVIDENCE, "bills")))
    assert (fix.notes, fix.left_out) == (["bills"], ["POST /add"])
    checkpoint.close.assert_called_once()


def test_batches_double_and_their_first_objection_counts_whichever_ends_first():
    search = fixes.FixSearch()
    search.note_end(job("POST /book"), [mock.Mock()], state(finding()))
    for letter in "abcdefghij":
        search.note_end(job(f"POST /{letter}"), [mock.Mock()], state())
    sizes = []
    while batch := search.next_batch([finding()]):
        sizes.append(len(batch))
        end_retests(search, reversed(batch), state(status="409" if len(sizes) == 3 else "200"))
    ((rejection,),) = search.fixes.rejected.values()
    assert sizes == [1, 2, 4]
    assert rejection.reason == "POST /c behaves differently even without a race"
