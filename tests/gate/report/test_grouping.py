"""One bug is one finding."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.report.grouping import count_groups, group_problems
from fencepost.gate.results import Citation, Reproduction, Result, Status
from tests.gate.report.samples import LOST_UPDATE, PARTIAL_WRITE, READ, WRITE, found, outcome_of

AFTER_CTRL_C = replace(PARTIAL_WRITE, trigger=Trigger.CTRL_C)
RACE = replace(LOST_UPDATE, kind=Kind.RACE_CONDITION, timeline=[])
NOWHERE = replace(PARTIAL_WRITE, location=None)
CLAUSES = [Citation("A write is atomic.", "the README")]


def names(*outcomes):
    return [[outcome.check.name for outcome in (group.best, *group.others)] for group in group_problems(outcomes)]


@pytest.mark.parametrize(
    ("best", "other"),
    [
        pytest.param(PARTIAL_WRITE, AFTER_CTRL_C, id="a rarer trigger"),
        pytest.param(
            replace(LOST_UPDATE, timeline=[]),
            replace(LOST_UPDATE, location=replace(WRITE, line=18)),
            id="a longer timeline",
        ),
        pytest.param(LOST_UPDATE, RACE, id="a general kind"),
        pytest.param(
            LOST_UPDATE, replace(LOST_UPDATE, kind=Kind.CHECK_THEN_ACT, timeline=[]), id="the same stale read"
        ),
    ],
)
def test_the_same_bug_is_shown_by_its_best_finding(best, other):
    assert names(found(other, "a[1]"), found(best, "z[1]")) == [["z[1]", "a[1]"]]


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(found(replace(LOST_UPDATE, location=READ)), id="function"),
        pytest.param(found(replace(LOST_UPDATE, location=replace(WRITE, path="/other.py"))), id="module"),
        pytest.param(found(file="check_other.py"), id="check file"),
        pytest.param(found(replace(LOST_UPDATE, kind=Kind.PARTIAL_WRITE)), id="kind"),
        pytest.param(found(replace(RACE, location=READ)), id="general, in another function"),
        pytest.param(found(replace(RACE, trigger=Trigger.KILL)), id="general, with another trigger"),
        pytest.param(found(replace(RACE, location=None)), id="general, without a location"),
    ],
)
def test_different_bugs_stay_apart(other):
    assert len(names(found(), other)) == 2


def test_a_lost_job_is_one_bug_wherever_the_fault_struck():
    lost = replace(PARTIAL_WRITE, kind=Kind.JOB_LOST)
    elsewhere = replace(lost, location=READ, trigger=Trigger.SIGNAL)
    assert names(found(lost, "killed[a]"), found(elsewhere, "stopped[b]")) == [["stopped[b]", "killed[a]"]]


def test_a_confirmed_reproducer_beats_a_short_timeline():
    unconfirmed = found(replace(LOST_UPDATE, timeline=[]), "a[1]", reproduction=Reproduction.NOT_SHOWN)
    assert names(unconfirmed, found(name="z[1]")) == [["z[1]", "a[1]"]]


def test_a_check_that_always_fails_beats_one_that_depends_on_timing():
    by_chance = found(replace(LOST_UPDATE, timeline=[]), "a[1]", depends_on_timing=True)
    assert names(by_chance, found(name="z[1]")) == [["z[1]", "a[1]"]]


def test_findings_without_a_location_group_by_their_clauses_or_technique():
    outcomes = [found(NOWHERE, name) for name in ("kill[a]", "kill[b]", "crowd[1]")]
    outcomes += [found(NOWHERE, name, clauses=CLAUSES) for name in ("kill[c]", "server[1]")]
    assert names(*outcomes) == [["crowd[1]"], ["kill[a]", "kill[b]"], ["kill[c]", "server[1]"]]


def test_a_finding_without_a_trigger_does_not_depend_on_the_technique():
    diagnostic = replace(NOWHERE, trigger=Trigger.NONE)
    assert names(found(diagnostic, "kill[a]"), found(diagnostic, "replay[1]")) == [["kill[a]", "replay[1]"]]


@pytest.mark.parametrize("status", [Status.WARNING, Status.KNOWN])
def test_a_failure_is_never_hidden_behind_a_milder_status(status):
    (group,) = group_problems([found(LOST_UPDATE, "a[1]", status), found(RACE, "z[1]")])
    assert (group.status, group.best.check.name) == (Status.FAILED, "z[1]")


MIXED = [
    found(replace(PARTIAL_WRITE, location=READ), "z[kill]"),
    found(AFTER_CTRL_C, "y[ctrl-c]"),
    found(AFTER_CTRL_C, "y[same]"),
    found(replace(LOST_UPDATE, kind=Kind.HANG), "x[medium]"),
    outcome_of("w[error]", Result(Status.ERROR, "open() raised")),
    outcome_of("w[same]", Result(Status.ERROR, "open() raised")),
    found(LOST_UPDATE, "v[warning]", Status.WARNING),
    found(replace(LOST_UPDATE, location=READ), "u[known]", Status.KNOWN),
    outcome_of("t[passed]", Result(Status.PASSED)),
]


@given(st.permutations(MIXED))
def test_groups_are_ordered_by_status_severity_and_trigger(outcomes):
    assert names(*outcomes) == [
        ["z[kill]"],
        ["y[ctrl-c]", "y[same]"],
        ["x[medium]"],
        ["w[error]", "w[same]"],
        ["v[warning]"],
        ["u[known]"],
    ]


def test_a_specific_kind_comes_before_a_general_one():
    assert names(found(replace(RACE, location=READ), "a[1]"), found(name="z[1]")) == [["z[1]"], ["a[1]"]]


def test_groups_are_counted_by_status():
    assert count_groups(group_problems(MIXED)) == "3 bugs, 1 error, 1 warning, 1 known failure"
