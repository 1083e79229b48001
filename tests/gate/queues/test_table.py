"""What the table of guarantees and the remarks say, given a survey and the outcomes of the checks."""

from collections import Counter
from dataclasses import replace

import pytest

from fencepost import QueueGuarantees
from fencepost.base.notices import Topic
from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.queues.remarks import remarks_on
from fencepost.gate.queues.search import Findings, Witness
from fencepost.gate.queues.survey import Survey
from fencepost.gate.queues.table import table_of
from fencepost.gate.queues.unrepeated import Unrepeated
from fencepost.gate.report.guarantees import summarize
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Check, Finding, Result, Status
from fencepost.model.queues.behavior import Behavior, IdleRole
from fencepost.model.queues.calls import SWEEP, wait
from fencepost.model.queues.guarantees import ONE_HOLDER
from fencepost.model.queues.terms import Terms

BEHAVIOR = Behavior(
    roles=("put", "claim", "ack", "nack", "sweep"),
    lease_s=60,
    crash_attempts=3,
    failure_attempts=3,
    after_crash=(wait(120), SWEEP),
)
TESTED = Findings(tested=Counter({"one-holder": 7, "as-stated": 2}))
SEEN = Unrepeated(ONE_HOLDER.name, ONE_HOLDER.breach, calls=())
BROKEN = replace(TESTED, witnesses=[Witness(ONE_HOLDER, calls=(), known=(), seen=SEEN)])


def survey(findings=TESTED, behavior=BEHAVIOR, **options):
    return Survey(Terms(QueueGuarantees(**options), behavior), recovered_parts=(), findings=findings)


def outcome(technique, status=Status.PASSED, guarantee="", **tested):
    diagnostic = Diagnostic(kind=Kind.BROKEN_GUARANTEE, trigger=Trigger.NONE, message="", guarantee=guarantee)
    tested = {name.replace("_", "-"): count for name, count in tested.items()}
    result = Result(status, finding=Finding(diagnostic=diagnostic) if guarantee else None, tested=tested)
    return CheckOutcome(f"mine.py::{technique}[claim]", Check(technique, "claim"), result)


def row(name, surveyed, *outcomes):
    (found,) = [each for each in summarize("mine.py", table_of(surveyed), outcomes).rows if each.name == name]
    return f"{found.standing}: {found.text}"


def test_a_row_counts_each_kind_of_trial():
    assert row("one-holder", survey()).endswith("(7 sequences, no race, no kill)")
    checks = [outcome("interleave", one_holder=3), outcome("kill", one_holder=1), outcome("programs", one_holder=1)]
    assert row("one-holder", survey(), *checks) == f"kept: {ONE_HOLDER.sentence} (8 sequences, 3 races, 1 kill)"


def test_without_evidence_a_guarantee_is_not_kept():
    assert row("holder-accepted", survey()) == "not tried: no function says whether it has accepted a ticket"
    assert row("extend-holds", survey()) == "not tried: there is no extend()"
    assert row("crash-uses-attempt", survey(replace(TESTED, moves_left=1))).startswith("not tried: the search was cut")


def test_a_guarantee_is_broken_only_if_the_run_has_reported_that():
    assert row("one-holder", survey(BROKEN), outcome("kill", one_holder=5)).startswith("not tried: the search has")
    assert row("one-holder", survey(), outcome("kill", Status.ERROR, "one-holder")).startswith("not tried: a trial")
    for status, remark in [(Status.FAILED, ""), (Status.KNOWN, " (accepted)")]:
        reported = outcome("guarantees", status, "one-holder")
        assert row("one-holder", survey(BROKEN), reported) == f"broken: {ONE_HOLDER.sentence}{remark}"


def test_a_breach_that_has_not_repeated_is_no_evidence_for_the_guarantee():
    doubtful = survey(replace(TESTED, unrepeated={"one-holder": SEEN}))
    assert row("one-holder", doubtful) == "not tried: some calls have broken it, but not when they were repeated"


def test_a_row_does_not_contradict_the_measurement():
    assert row("as-stated", survey(lease_s=60, attempts=3)).startswith("kept: ")
    assert row("as-stated", survey(lease_s=50)) == "broken: lease_s is 50, but a lease lasts 60 s"


@pytest.mark.parametrize(
    ("options", "topic", "text"),
    [
        ({"lease_s": 50}, Topic.GAP, "lease_s is 50, but a lease lasts 60 s"),
        ({"attempts": 4}, Topic.GAP, "attempts is 4, but a job that fails gets 3 attempts"),
        ({"expires_s": 600}, Topic.GAP, "expires_s is 600, but a waiting job does not expire"),
        ({"require": "stale-extend"}, Topic.GAP, 'require="stale-extend" has no effect, since there is no extend()'),
        ({"require": "fence"}, Topic.ADVICE, 'require="fence" is needless, since that is checked by default'),
        ({"waive": "extend-holds"}, Topic.ADVICE, 'waive="extend-holds" is needless, since there is no extend()'),
        ({"waive": "stale-ack"}, Topic.ADVICE, 'waive="stale-ack" is needless, since a late ack is allowed by default'),
    ],
)
def test_an_option_is_a_gap_only_if_what_it_asks_for_is_not_checked(options, topic, text):
    (remark,) = remarks_on(survey(**options))
    assert (remark.topic, remark.text.partition(";")[0]) == (topic, text)


def test_options_that_fit_get_no_remark():
    options = {"lease_s": 60, "attempts": 3, "expires_s": 600, "waive": "fence", "require": "stale-ack"}
    assert remarks_on(survey(behavior=replace(BEHAVIOR, life_s=600), **options)) == []


def test_a_role_is_a_gap_unless_it_works_with_some_value():
    idle = survey(behavior=replace(BEHAVIOR, idle_roles=(IdleRole("nack", "changes nothing"),)))
    assert [(remark.topic, remark.name) for remark in remarks_on(idle)] == [(Topic.GAP, "nack")]
    assert row("stale-nack", idle) == "not tried: nack() changes nothing"
    assert remarks_on(replace(idle, others=[survey()])) == []
