"""A run in which most replays fail, or whose copy has wrong types."""

import json

import pytest

from fencepost.web.data.obstacles import (
    Aborted,
    Blocked,
    BlockedImport,
    InternalFailure,
    Mismatch,
    NotExamined,
    Unsuitable,
    UnsupportedStack,
    WrongTypes,
)
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.reporting import json_report
from tests.web.reporting.samples import blocked, examined, race, report_of, results_of, text_of, whole_suite


def failing(*obstacles):
    return {f"PUT /{number}": blocked(obstacle) for number, obstacle in enumerate(obstacles, start=1)}


def first_line(report):
    return text_of(report).splitlines()[0]


@pytest.mark.parametrize("kind", [NotExamined, Mismatch, Blocked, Aborted, InternalFailure])
def test_the_first_line_has_the_cause_and_its_remedy(kind):
    report = report_of(results_of(endpoints=failing(kind("fails"), kind("fails"))))
    error = f"2 of 3 writing endpoints cannot be replayed: each of PUT /1 and PUT /2 fails; {kind.remedy}"
    assert first_line(report) == f"error: {error}"
    assert text_of(report).count("error:") == 1
    assert json.loads(json_report.render(report))["errors"] == [error]
    assert report.status.exit_status == 2


def test_findings_are_shown_but_do_not_decide_the_status():
    report = report_of(results_of(race(), endpoints=failing(Mismatch("fails"), Mismatch("fails"))))
    assert first_line(report).startswith("error: 2 of 3 writing endpoints")
    assert "error[lost-update]" in text_of(report)
    assert report.status.exit_status == 2


def test_the_help_for_a_blocked_import_is_to_import_earlier():
    report = report_of(results_of(endpoints={"PUT /a": examined(BlockedImport("starts the program git"))}))
    assert f"starts a program; {BlockedImport.remedy}" in text_of(report)
    assert "fencepost_effects" not in text_of(report)


def test_one_cause_may_have_many_texts():
    files = [Blocked(f"writes the file {name}") for name in "abc"]
    report = report_of(results_of(endpoints=failing(Mismatch("fails"), Mismatch("fails"), *files)))
    assert first_line(report) == (
        f"error: 5 of 6 writing endpoints cannot be replayed; for example, PUT /3 writes the file a; {Blocked.remedy}"
    )


def test_if_all_replays_fail_that_is_said_once():
    report = report_of(Results(4, failing(UnsupportedStack("uses MySQL"))))
    assert first_line(report) == "error: nothing was examined: PUT /1 uses MySQL"
    assert text_of(report).count("error:") == 1
    assert report.status.exit_status == 2


def test_a_lost_server_comes_before_what_it_has_caused():
    report = report_of(Results(4, failing(NotExamined("has no server")), failures=["the server is gone"]))
    assert first_line(report) == "error: the server is gone"


@pytest.mark.parametrize(
    "endpoints",
    [
        failing(Mismatch("fails")),
        failing(Mismatch("fails"), Unsuitable("changes no rows"), Unsuitable("changes no rows")),
        {name: examined(Blocked("writes a file")) for name in ("PUT /a", "PUT /b")},
    ],
    ids=["half", "nothing to replay", "partly examined"],
)
def test_fewer_failures_leave_the_status_to_the_findings(endpoints):
    assert report_of(results_of(race(), endpoints=endpoints)).status.exit_status == 1


def test_endpoints_without_replays_do_not_outvote_the_failures():
    others = {f"GET /{name}": EndpointResult(writing_requests=1) for name in "abc"} | {"POST /find": EndpointResult()}
    report = report_of(results_of(endpoints=others | failing(Mismatch("fails"), Mismatch("fails"))))
    assert first_line(report).startswith("error: 2 of 3 writing endpoints")


def test_an_interrupted_run_does_not_judge_by_the_replays_so_far():
    results = Results(4, failing(Mismatch("fails")), unfinished=5)
    (problem,) = report_of(results, scope=whole_suite(is_finished=False)).problems
    assert problem.startswith("the run stopped early")


def test_wrong_types_at_one_endpoint_are_enough():
    report = report_of(results_of(race(), endpoints={"PUT /a": examined(WrongTypes("uses t.c"))}))
    assert first_line(report) == (
        f"error: the copy of the database cannot be built with the right types: PUT /a uses t.c; {WrongTypes.remedy}"
    )
    assert report.status.exit_status == 2
