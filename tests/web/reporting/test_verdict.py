"""The exit status, for every way in which an examination and a run can end."""

import random
from dataclasses import replace

import pytest

from fencepost.storage.sql.summary import Verb
from fencepost.web.data import obstacles
from fencepost.web.data.findings import Scenario
from fencepost.web.data.results import Edits, Exploration, Results
from fencepost.web.data.units import FunctionName
from fencepost.web.data.writes import Use
from fencepost.web.reporting.files import accept_findings
from fencepost.web.reporting.verdict import Doubt
from tests.web.reporting.samples import KINDS, blocked, examined, race, report_of, results_of, text_of, whole_suite

# Beside a healthy endpoint, one is: not examined; partly examined; accepted; in a project that only uses SQLite.
STATUSES = {
    obstacles.Unsuitable: (0, 0, 0, 0),
    obstacles.Unrecorded: (2, 0, 0, 2),
    obstacles.Unrepeatable: (2, 2, 2, 2),
    obstacles.NotExamined: (2, 0, 0, 2),
    obstacles.Unstaged: (2, 0, 0, 2),
    obstacles.Blocked: (2, 0, 0, 2),
    obstacles.BlockedImport: (2, 0, 0, 2),
    obstacles.Mismatch: (2, 0, 0, 0),
    obstacles.FailsAlone: (2, 2, 0, 0),
    obstacles.UnsupportedStack: (2, 2, 0, 2),
    obstacles.Bypassed: (2, 2, 0, 2),
    obstacles.HiddenCommit: (2, 2, 0, 2),
    obstacles.WrongTypes: (2, 2, 0, 2),
    obstacles.Aborted: (2, 2, 0, 2),
    obstacles.Unreached: (2, 2, 2, 2),
    obstacles.InternalFailure: (2, 2, 2, 2),
}


@pytest.mark.parametrize("kind", KINDS)
def test_each_obstacle(kind):
    results = results_of(endpoints={"PUT /a": blocked(kind("stumbles"))})
    reports = [
        report_of(results),
        report_of(results_of(endpoints={"PUT /a": examined(kind("stumbles"))})),
        accept_findings(report_of(results)),
        report_of(results, is_sqlite_only=True),
    ]
    assert tuple(report.status.exit_status for report in reports) == STATUSES[kind]
    for report in reports:
        assert "stumbles: PUT /a" in text_of(report)
        assert bool(report.problems) == bool(report.status.exit_status)


@pytest.mark.parametrize("kind", KINDS)
def test_nothing_lets_a_run_pass_that_has_met_only_obstacles(kind):
    report = accept_findings(report_of(Results(1, {"PUT /a": blocked(kind("stumbles"))}), is_sqlite_only=True))
    assert (report.status.exit_status, len(report.problems)) == (2, 1)


@pytest.mark.parametrize(("unaffected", "status"), [(set(), 2), ({"PUT /a"}, 0)])
@pytest.mark.parametrize("function", [examined(), blocked(obstacles.FailsAlone("stumbles"))])
def test_a_function_that_only_arranges_its_tests_counts_for_nothing(function, unaffected, status):
    endpoints = {"function seed": replace(function, discovered=FunctionName("app.py", "seed"))}
    assert report_of(Results(1, endpoints, edits=Edits(unaffected=unaffected))).status.exit_status == status


@pytest.mark.parametrize("seed", range(200))
def test_a_narrowed_run_agrees_with_a_full_one_on_the_obstacles_of_the_affected_requests(seed):
    """Each request has an endpoint and a write. It is examined, or meets the obstacle of its endpoint."""
    rng = random.Random(seed)
    kinds = [obstacles.Unrecorded, obstacles.Blocked, obstacles.UnsupportedStack]
    fates = {name: [None, rng.choice(kinds)("stumbles")] for name in "abc"}
    requests = [(name, rng.choice("xy"), rng.choice(fates[name])) for name in rng.choices("abc", k=8)]

    def run(affected, unaffected=()):
        results = (
            Results(edits=Edits(unaffected={"POST /buy"})) if unaffected else results_of(checked_invariants={"sum"})
        )
        for name, table, obstacle in affected:
            writes = {Use(Verb.UPDATE, name + table, ())}
            endpoint = (
                replace(blocked(obstacle), missed_writes=writes)
                if obstacle
                else replace(examined(), examined_writes=writes)
            )
            results.add(Results(endpoints={name: endpoint}, excused_invariants={"sum": "it raises"}))
        results.edits.unaffected_writes = {
            Use(Verb.UPDATE, name + table, ()) for name, table, fate in unaffected if not fate
        }
        return results

    count = rng.randint(1, 3)
    old, new = requests[count:], requests[:count]
    entries = report_of(run(old)).acceptance.updated_entries(with_notes=False)
    assert report_of(run(new, old), entries).status is report_of(run(requests), entries).status


@pytest.mark.parametrize("doubt", Doubt)
def test_each_doubt(doubt):
    stopped = blocked(obstacles.Blocked("uses the network"))
    report = {
        Doubt.OWN_FAILURE: report_of(results_of(failures=["the service has died"])),
        Doubt.BREAKDOWN: report_of(results_of(endpoints={"PUT /a": stopped, "PUT /b": stopped})),
        Doubt.ERROR: replace(report_of(results_of()), errors=["the disk is full"]),
        Doubt.UNMATCHED_NAME: replace(report_of(results_of()), unmatched=["/typo matches no endpoint"]),
        Doubt.UNCHECKED_INVARIANT: report_of(results_of(excused_invariants={"is_balanced": "it raises"})),
        Doubt.LACK_OF_MEMORY: report_of(results_of(omissions={"the reader GET /"}), max_memory_bytes=2**20),
        Doubt.INTERRUPTED: report_of(results_of(), scope=whole_suite(is_finished=False)),
        Doubt.BLOCKED_ENDPOINT: report_of(results_of(endpoints={"PUT /a": stopped})),
        Doubt.NOTHING_EXAMINED: report_of(Results()),
    }[doubt]
    assert (report.verdict.doubts[0], report.status.exit_status, len(report.problems)) == (doubt, 2, 1)
    with_finding = replace(report, results=replace(report.results, findings=[race()]))
    assert with_finding.status.exit_status == (2 if doubt is Doubt.BREAKDOWN else 1)


@pytest.mark.parametrize(
    ("depth", "phrase"),
    [
        ({"is_complete": True}, "completely"),
        ({"preemption_bound": 2}, "up to 2 preemptions"),
        ({"covers_windows": True}, "between reads and writes"),
        ({"has_polled": True}, "up to a loop that seems to poll"),
        ({}, "in part"),
    ],
)
def test_a_bounded_search_passes_and_says_what_it_has_covered(depth, phrase):
    exploration = replace(Exploration(Scenario.DOUBLE_SUBMIT, 4, is_complete=False), **depth)
    report = report_of(results_of(endpoints={"POST /buy": replace(examined(), explorations=[exploration])}))
    assert report.status.exit_status == 0
    assert f"explored: 1 race {phrase} (4 schedules)" in text_of(report_of(report.results, verbose=True))
