"""How the outcomes of checks add up to a verdict, and to the rows of the table."""

import json
from dataclasses import replace

import pytest

from fencepost.base.verdicts import Verdict
from fencepost.gate.explored import ExploredRace
from fencepost.gate.report import messages, verdict_json
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.table import tabulate, verdict_with_caveats
from fencepost.gate.report.verdict import decide, explain_unknown, gaps_in
from fencepost.gate.results import Check, Result, Status
from fencepost.gate.stats import SCENARIOS, TOTAL, Stat, Stats
from tests.gate.report.samples import run_of

KILLS = Stat("kills")
INTERRUPTS = Stat("interrupts")
FORKS = Stat("forks", plural="forked processes", singular="forked process")


def outcome(status=Status.PASSED, counts=None, *, message="", technique="kill", seconds=0):
    check = Check(technique, "a")
    return CheckOutcome(f"x.py::{check.name}", check, Result(status, message, stats=Stats(counts), seconds=seconds))


def row_of(*outcomes):
    (row,) = tabulate(outcomes)
    return row


PASSED = outcome(counts={KILLS: 1})


# The exit status without and with --strict: beside a check that passed, alone with no trial, and in an unfinished run.
EXIT_STATUSES = {
    Status.PASSED: [(0, 0), (2, 2), (2, 2)],
    Status.SKIPPED: [(0, 0), (2, 2), (2, 2)],
    Status.WARNING: [(0, 1), (0, 1), (2, 1)],
    Status.KNOWN: [(0, 0), (0, 0), (2, 2)],
    Status.ERROR: [(2, 2), (2, 2), (2, 2)],
    Status.FAILED: [(1, 1), (1, 1), (1, 1)],
}


@pytest.mark.parametrize("strict", [False, True])
@pytest.mark.parametrize("status", Status)
def test_the_verdict_for_each_way_in_which_a_check_can_end(status, strict):
    beside, alone, unfinished = (pair[strict] for pair in EXIT_STATUSES[status])
    ended = outcome(status)
    assert decide([PASSED, ended], is_finished=True, strict=strict).exit_status == beside
    assert decide([ended], is_finished=True, strict=strict).exit_status == alone
    assert decide([replace(PASSED, label="other.py"), ended], is_finished=True, strict=strict).exit_status == alone
    assert decide([PASSED, ended], is_finished=False, strict=strict).exit_status == unfinished
    to_replay = json.loads(verdict_json.render(run_of(ended, strict=strict)))["failed"]
    assert to_replay == ([ended.test_id] if beside else [])


@pytest.mark.parametrize(
    ("outcomes", "reason"),
    [
        ([], messages.NO_CHECK_SELECTED),
        ([outcome()], messages.NOTHING_TESTED),
        ([PASSED, replace(outcome(), label="other.py")], f"other.py: {messages.NOTHING_TESTED}"),
    ],
)
def test_an_unknown_verdict_has_a_reason(outcomes, reason):
    assert decide(outcomes, is_finished=True, strict=True) is Verdict.UNKNOWN
    assert explain_unknown(outcomes) == [reason]


@pytest.mark.parametrize("status", [Status.PASSED, Status.SKIPPED, Status.WARNING, Status.KNOWN])
@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"unseen_drivers": ["apsw"]}, "x.py: cannot intercept the statements of apsw"),
        ({"gaps": ["x.py:3: unknown option"]}, "x.py:3: unknown option"),
        ({"is_unreached": True}, "x.py: no scenario reaches a()"),
    ],
)
def test_a_gap_makes_any_run_unknown_that_would_be_valid(status, fields, text):
    outcomes = [PASSED, *[replace(PASSED, result=Result(status, **fields))] * 2]
    (gap,) = gaps_in(outcomes, is_finished=True)
    assert gap.startswith(text)
    assert decide(outcomes, is_finished=True, strict=False) is Verdict.UNKNOWN


def test_a_breach_outweighs_a_gap_but_does_not_hide_it():
    outcomes = [replace(PASSED, result=Result(Status.FAILED, gaps=["x.py:3: unknown option"]))]
    assert gaps_in(outcomes, is_finished=False) == ["x.py:3: unknown option"]
    assert decide(outcomes, is_finished=False, strict=False) is Verdict.INVALID


def test_a_writer_is_untested_only_once_all_checks_have_run():
    outcomes = [PASSED, replace(PASSED, result=Result(Status.PASSED, writer="put"))]
    assert gaps_in(outcomes, is_finished=False) == []
    assert "put() writes, but was never tested" in gaps_in(outcomes, is_finished=True)[0]


def test_a_row_shows_the_scenarios_as_a_share_of_the_total():
    row = row_of(outcome(counts={SCENARIOS: 3, KILLS: 70}), outcome(counts={SCENARIOS: 4, TOTAL: 1000}))
    assert row.description == "7 of 1,000 scenarios, 70 kills"


def test_a_row_shows_the_scenarios_first():
    row = row_of(outcome(counts={KILLS: 4}), outcome(counts={SCENARIOS: 5, TOTAL: 9, KILLS: 1}))
    assert row.description == "5 of 9 scenarios, 5 kills"


def test_a_row_uses_the_singular_and_omits_a_total_without_a_share():
    assert row_of(outcome(counts={INTERRUPTS: 40, TOTAL: 36, FORKS: 1})).description == (
        "40 interrupts, 1 forked process"
    )
    assert row_of(outcome(counts={INTERRUPTS: 1})).description == "1 interrupt"


def test_a_row_without_counts_is_skipped():
    row = row_of(outcome())
    assert (row.label, row.description) == ("skipped", "no call reached a failpoint")


def test_a_row_lists_the_parts_that_were_skipped():
    skipped = outcome(Status.SKIPPED, {SCENARIOS: 5, TOTAL: 9}, message="no time")
    row = row_of(skipped, outcome(counts={SCENARIOS: 1, KILLS: 4}))
    assert (row.label, row.description) == ("passed", "6 of 9 scenarios, 4 kills; skipped a (no time)")


def test_a_skipped_row_gives_its_reason():
    row = row_of(outcome(Status.SKIPPED, message="strace is not installed"))
    assert (row.label, row.description) == ("skipped", "strace is not installed")


def test_a_row_explains_a_count_that_needs_it():
    at_risk = Stat("calls at risk", explanation="they may be lost")
    assert row_of(outcome(counts={KILLS: 1, at_risk: 2})).description == "1 kill, 2 calls at risk; they may be lost"
    assert row_of(outcome(counts={KILLS: 1, at_risk: 0})).description == "1 kill"


def test_a_row_is_incomplete_if_the_run_stopped_before_all_of_its_checks():
    unfinished = [("x.py", Check("kill", "b")), ("x.py", Check("crowd", "1")), ("y.py", Check("kill", "b"))]
    (row,) = tabulate([PASSED], unfinished)
    assert (row.label, row.description) == ("incomplete", "1 kill; 1 check did not finish")
    (row,) = tabulate([outcome(Status.FAILED)], unfinished)
    assert (row.label, row.description) == ("failed", "1 check failed; 1 check did not finish")


def test_the_caveats_of_the_verdict_keep_their_wording():
    rows = tabulate([PASSED, outcome(Status.SKIPPED, technique="syscalls")])
    expected = "valid (not all was tried: syscalls)"
    assert verdict_with_caveats(Verdict.VALID, rows) == expected


def test_a_technique_that_has_run_is_not_named_as_untried():
    rows = tabulate([PASSED, outcome(Status.SKIPPED)])
    assert verdict_with_caveats(Verdict.VALID, rows) == "valid (not all was tried: part of kill)"


def test_a_check_that_does_not_apply_is_no_caveat():
    result = Result(Status.SKIPPED, "there is no lock", is_applicable=False)
    rows = tabulate([PASSED, CheckOutcome("x.py::blocked[a]", Check("blocked", "a"), result)])
    assert verdict_with_caveats(Verdict.VALID, rows) == "valid"
    assert (rows[1].label, rows[1].description) == ("skipped", "there is no lock")


def test_a_brief_row_has_counts_in_place_of_lists():
    row = row_of(outcome(counts={KILLS: 4}))
    row.explored = [
        ExploredRace(workload=((f"operation_{number}",), ("get",)), scenario="", is_complete=number > 0)
        for number in range(30)
    ]
    row.skipped = {"no time": ["a", "b"], "no lock": ["c"]}
    row.explored[0].preemption_bound = 1
    assert row.brief_description == (
        "4 kills; all schedules in 29 races, up to 1 preemption in 1 race; skipped 3 checks (-v says why)"
    )
    assert "skipped a, b (no time)" in row.description
