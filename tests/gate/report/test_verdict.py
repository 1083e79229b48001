"""How the outcomes of checks add up to a verdict, and to the rows of the table."""

import pytest

from fencepost.gate.explored import ExploredRace
from fencepost.gate.report.outcomes import Outcome
from fencepost.gate.report.table import tabulate, verdict_with_caveats
from fencepost.gate.report.verdict import decide
from fencepost.gate.results import Check, Result, Status, Verdict
from fencepost.gate.stats import SCENARIOS, TOTAL, Stat, Stats

pytestmark = pytest.mark.unit

KILLS = Stat("kills")
INTERRUPTS = Stat("interrupts")
FORKS = Stat("forks", plural="forked processes", singular="forked process")


def outcome(status=Status.PASSED, counts=None, *, message="", technique="kill", seconds=0):
    check = Check(technique, "a")
    return Outcome(f"x.py::{check.name}", check, Result(status, message, stats=Stats(counts), seconds=seconds))


def row_of(*outcomes):
    (row,) = tabulate(outcomes)
    return row


PASSED = outcome(counts={KILLS: 1})


@pytest.mark.parametrize(
    ("outcomes", "is_finished", "strict", "verdict"),
    [
        pytest.param([PASSED], True, False, Verdict.VALID, id="passed"),
        pytest.param([outcome()], True, False, Verdict.UNKNOWN, id="nothing tried"),
        pytest.param([PASSED], False, False, Verdict.UNKNOWN, id="unfinished"),
        pytest.param([], True, False, Verdict.UNKNOWN, id="no checks"),
        pytest.param([PASSED, outcome(Status.ERROR)], True, False, Verdict.UNKNOWN, id="error"),
        pytest.param([PASSED, outcome(Status.FAILED)], False, False, Verdict.INVALID, id="failed and unfinished"),
        pytest.param([PASSED, outcome(Status.WARNING)], True, False, Verdict.VALID, id="warning"),
        pytest.param([PASSED, outcome(Status.WARNING)], True, True, Verdict.INVALID, id="strict warning"),
    ],
)
def test_the_verdict_follows_from_the_outcomes(outcomes, is_finished, strict, verdict):
    assert decide(outcomes, is_finished=is_finished, strict=strict) is verdict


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


def test_a_row_with_a_timeout_is_incomplete():
    row = row_of(PASSED, outcome(Status.TIMED_OUT, message="in scenario 3"))
    assert row.label == "incomplete"
    assert row.description == (
        "1 kill; kill[a] reached its time limit in scenario 3; that is a limit on the search, not a hang in your code"
    )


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
    rows = tabulate([outcome(Status.TIMED_OUT), outcome(Status.SKIPPED, technique="syscalls")])
    expected = "valid (timed out before the end: kill; not all was tried: syscalls)"
    assert verdict_with_caveats(Verdict.VALID, rows) == expected


def test_a_check_that_does_not_apply_is_no_caveat():
    result = Result(Status.SKIPPED, "there is no lock", is_applicable=False)
    rows = tabulate([PASSED, Outcome("x.py::blocked[a]", Check("blocked", "a"), result)])
    assert verdict_with_caveats(Verdict.VALID, rows) == "valid"
    assert (rows[1].label, rows[1].description) == ("skipped", "there is no lock")


def test_a_brief_row_has_counts_in_place_of_lists():
    row = row_of(outcome(counts={KILLS: 4}))
    row.explored = [
        ExploredRace(workload=((f"operation_{number}",), ("get",)), scenario="", is_complete=number > 0)
        for number in range(30)
    ]
    row.skipped = {"no time": ["a", "b"], "no lock": ["c"]}
    row.timeouts = [("d", "in scenario 2"), ("e", "in scenario 3")]
    assert row.brief_description == (
        "4 kills; all schedules of 29 of 30 races; skipped 3 checks (-v says why); 2 checks ran out of time"
    )
    assert "skipped a, b (no time)" in row.description
