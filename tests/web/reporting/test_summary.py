"""The terminal section and the exit status."""

from collections import Counter
from dataclasses import replace
from itertools import permutations

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import Aborted, InternalFailure, NotExamined, Unsuitable, UnsupportedStack
from fencepost.web.data.results import Competition, EndpointResult, Exploration, Results, Skip
from fencepost.web.data.rules import Rule
from fencepost.web.reporting import page
from fencepost.web.reporting.causes import find_causes
from tests.web.reporting.samples import blocked, crash, examined, race, report_of, results_of, text_of, whole_suite

pytestmark = pytest.mark.unit

MYSQL = UnsupportedStack("uses MySQL, which is not supported")


def test_exceptions_with_one_remedy_are_one_entry_that_follows_damaged_data():
    exceptions = [race(name, Symptom.SERVER_ERROR, rule=Rule.EXCEPTION) for name in ("a", "b", "c")]
    report = report_of(results_of(*exceptions, crash()))
    assert [len(group.causes) for group in report.groups] == [1, 3]
    assert "error[server-error]: 3 endpoints need the same fix; for example, POST /a" in text_of(report)


def test_one_line_is_one_entry_with_its_worst_symptom():
    mild = race("buy", Symptom.SERVER_ERROR, endpoints=["POST /cart"])
    worst = race("buy", Symptom.ACCEPTED_TWICE, scenario=Scenario.TWO_USERS, regression_test="def test(): ...")
    assert text_of(report_of(results_of(mild, race(), worst))) == (
        """\
error[accepted-twice]: POST /buy shows accepted-twice
  --> shop/views.py:17 in buy
   |
17 | product.save()
   |

    request A                        request B
      UPDATE product  views.py:17
                                       UPDATE product  views.py:17

  note: this also happens with POST /cart
  help: lock the row (fencepost explain lost-update)
  regression test: results/regression_buy_accepted_twice.py
  reproduce: pytest --fencepost test_shop.py::test_buy

examined: 2 of 2 endpoints
explored: 2 races completely (12 schedules); 2 crash points
settings: PostgreSQL, otherwise those of the tests (--fencepost-setting adds those of production)
found:    1 new finding
report:   results/web.html
help:     fix the findings, or accept them with --fencepost-accept"""
    )


def test_races_come_before_crashes_and_notes_last_in_whichever_order_they_were_found():
    expected = [
        race("a", Symptom.ACCEPTED_TWICE, line=1),
        race("b", Symptom.NOT_SERIALIZABLE, line=2),
        crash("b", Symptom.BROKEN, line=2),
        race("c", Symptom.ACCEPTED_TWICE, line=3, rule=Rule.NO_EVIDENCE),
    ]
    for findings in permutations(expected):
        assert [cause.worst for cause in find_causes(findings)] == expected


def test_a_helper_that_commits_is_a_cause_for_each_table():
    assert len(find_causes([race(), race(subject="voucher")])) == 2


def test_a_write_that_is_flushed_at_different_lines_of_a_function_is_one_cause():
    findings = [race(line=17), race(line=18, test="test_shop.py::test_buy_without_history")]
    assert [cause.findings for cause in find_causes(findings)] == [findings]


def test_crashes_with_one_remedy_are_folded():
    findings = [crash("a", line=1), crash("b", line=2), crash("long", Symptom.BROKEN, line=3)]
    findings.append(crash("long", line=3, endpoints=["PUT /alias"]))
    text = text_of(report_of(results_of(*findings, crash("pay", line=4, remedy="pass an idempotency key"))))
    assert "error[broken-from-then-on]: 4 endpoints are not atomic; for example, POST /long shows broken" in text
    assert "\n    POST /a  half-done  shop/views.py:1 in a\n    POST /b  half-done  shop/views.py:2 in b\n" in text
    assert text.count("error[") == text.count("request A") == 2
    assert "this also happens with PUT /alias" in text
    assert "4 new findings (grouped into 2 errors)" in text


def test_all_the_harm_of_one_race_in_one_function_is_one_entry():
    findings = [
        race("buy", Symptom.BROKEN),
        race("buy", Symptom.HALF_DONE, subject="basket"),
        race("track", subject="visit", endpoints=["POST /buy"]),
        race("take", scenario=Scenario.TWO_USERS, endpoints=["POST /buy"]),
    ]
    text = text_of(report_of(results_of(*findings)))
    assert text.startswith("error[broken-from-then-on]: POST /buy shows broken")
    assert "the same race also causes (-v shows their tests):\n    half-done  basket  shop/views.py:17 in buy" in text
    assert text.count("error[") == 3


def test_the_races_of_different_requests_to_one_endpoint_are_separate_entries():
    with_coupon = race("buy", Symptom.ACCEPTED_TWICE, subject="coupon", test="test_shop.py::test_coupon")
    text = text_of(report_of(results_of(with_coupon, race("buy", line=19))))
    assert text.count("error[") == 2


def test_notes_are_counted_unless_they_are_asked_for():
    notes = [race("a", Symptom.SERVER_ERROR, line=1), race("b", Symptom.SERVER_ERROR), crash("c", Symptom.MAIL_TWICE)]
    quiet, verbose, strict = (
        report_of(results_of(*notes), **options) for options in ({}, {"verbose": True}, {"strict": True})
    )
    assert "no new findings, 3 notes (1 mail-twice, 2 server-error); web.html or -v shows the notes" in text_of(quiet)
    assert "-->" not in text_of(quiet)
    assert text_of(verbose).count("warning[") == text_of(strict).count("error[") == 3
    assert "reproduce: pytest --fencepost -v test_shop.py" in text_of(verbose)
    assert "reproduce: pytest --fencepost --fencepost-strict test_shop.py" in text_of(strict)
    assert [report.status.exit_status for report in (quiet, verbose, strict)] == [0, 0, 1]


def test_the_summary_says_what_was_not_examined_and_why():
    bounded = Exploration(Scenario.PAIR, 40, is_complete=False, preemption_bound=2)
    endpoints = {f"POST /search{number}": EndpointResult() for number in range(6)} | {
        "GET /page": EndpointResult(writing_requests=3),
        "POST /logout": EndpointResult(writes_sessions=True),
        "POST /upload": blocked(Unsuitable("changes no rows")),
        "POST /pay": replace(examined(NotExamined("starts a process")), explorations=[bounded]),
    }
    results = results_of(endpoints=endpoints, caveats={"the copy has no triggers"})
    report = report_of(results, settings={"ATOMIC_REQUESTS": "True"})
    assert text_of(report) == (
        """\
not examined:
  - changes no rows: POST /upload
  - only writes through code that was examined with another endpoint: GET /page
  - only writes the session table, which is not checked: POST /logout
  - does not write to the database in any test: POST /search0, POST /search1, POST /search2 and 3 more
only partly examined:
  - starts a process: POST /pay

caveat: the copy has no triggers

examined: 2 of 11 endpoints, 1 of them only partly
explored: 1 race completely and 1 race up to 2 preemptions (46 schedules); 1 crash point
settings: PostgreSQL, ATOMIC_REQUESTS=True
found:    no new findings
report:   results/web.html"""
    )
    assert report.status.exit_status == 0
    assert "POST /search5" in text_of(report_of(results, verbose=True))
    assert max(map(len, text_of(report, width=50).splitlines())) <= 50


def test_the_summary_counts_the_races_that_were_skipped_and_says_why_on_request():
    no_user, no_stock = Skip(Competition.TWO_USERS, "no user"), Skip(Competition.LAST_ONE, "no stock")
    endpoints = {
        "PUT /a": replace(examined(), skips={no_user, no_stock}),
        "PUT /b": replace(examined(), skips={no_stock}),
    }
    quiet, verbose = (report_of(results_of(endpoints=endpoints), verbose=each) for each in (False, True))
    phrase = "races between two users at 1 endpoint, and for the last item in stock at 2 endpoints"
    assert f"skipped:  {phrase}; web.html or -v says why\n" in text_of(quiet)
    assert "no race for the last item in stock:\n  - no stock: PUT /a and PUT /b\n" in text_of(verbose)
    assert phrase in page.render(quiet)
    assert "<h2>No race between two users</h2>" in page.render(quiet)
    assert quiet.status.exit_status == 0


@pytest.mark.parametrize(
    ("results", "error"),
    [
        (Results(), "nothing was examined: no test made a request to Django, Flask"),
        (Results(4, {"POST /a": EndpointResult()}), "nothing was examined: the tests made 4 requests, but none wrote"),
        (Results(4, {"POST /a": blocked(Unsuitable("idles"))}), "nothing was examined: no writing request could be"),
        (results_of(endpoints={"PUT /a": blocked(MYSQL), "PUT /b": examined(MYSQL)}), "each of PUT /a and PUT /b uses"),
        (results_of(endpoints={"PUT /a": examined(InternalFailure("has hit a bug"))}), "PUT /a has hit a bug; please"),
        (results_of(endpoints={"PUT /a": examined(Aborted("hangs"))}), "PUT /a hangs; if the machine is overloaded"),
        (results_of(failures=["the service has died"]), "the service has died"),
        (results_of(unfinished=2), "the run stopped early, so this report is incomplete; the examination of 2"),
        (Results(4, unfinished=1, is_out_of_time=True), "nothing was examined: the time has run out"),
        (Results(4, excluded={"POST /a"}), "nothing was examined: all endpoints that write are excluded"),
    ],
)
def test_a_run_that_cannot_tell_has_one_error_and_does_not_pass(results, error):
    report = report_of(results)
    assert text_of(report).splitlines()[-1].startswith(f"error: {error}")
    assert text_of(report).count("error:") == 1
    assert report.status.exit_status == 2


def test_a_finding_outranks_an_unsupported_endpoint():
    report = report_of(results_of(race(), endpoints={"PUT /a": blocked(MYSQL)}))
    assert report.status.exit_status == 1
    assert "error: PUT /a uses MySQL" in text_of(report)


def test_an_interrupted_run_does_not_claim_that_a_waiting_request_was_covered():
    results = results_of(race(), endpoints={"PUT /a": EndpointResult(writing_requests=1)}, unfinished=1)
    text = text_of(report_of(results, scope=whole_suite(is_finished=False)))
    assert "was not reached before the run ended: PUT /a" in text
    assert "error[lost-update]" in text
    assert "--fencepost-accept" not in text


def test_a_run_that_is_out_of_time_passes_and_says_what_is_left():
    report = report_of(results_of(unfinished=2, is_out_of_time=True))
    assert "left:     --fencepost-max-time has run out before the examination of 2 requests" in text_of(report)
    assert (report.status.exit_status, report.is_complete) == (0, False)


def test_a_limit_on_the_time_does_not_hide_that_most_replays_fail():
    failed = {name: blocked(NotExamined("fails")) for name in ("PUT /a", "PUT /b")}
    assert report_of(results_of(endpoints=failed, unfinished=2, is_out_of_time=True)).status.exit_status == 2


def test_the_command_works_from_the_directory_of_the_run(tmp_path):
    scope = whole_suite(root=tmp_path / "backend")
    report = report_of(Results(), scope=scope, arguments=["--ds=ci"])
    command = report.rerun_command(race(test="test_a.py::test_b[x y]"))
    assert command == "pytest --fencepost --ds=ci 'backend/test_a.py::test_b[x y]'"


def test_dismissed_outcomes_are_counted_and_their_rules_shown_on_request():
    endpoint = replace(examined(), dismissals=Counter({Rule.CLEAN_REFUSAL: 2, Rule.SECOND_CLICK: 1}))
    results = results_of(endpoints={"POST /buy": endpoint})
    assert "no new findings, 3 outcomes dismissed; web.html or -v says why" in text_of(report_of(results))
    line = f"clean-refusal, {Rule.CLEAN_REFUSAL.description}"
    assert line not in text_of(report_of(results))
    assert f"{line}: POST /buy (2)" in text_of(report_of(results, verbose=True))
    assert line in page.render(report_of(results))
    assert report_of(results, strict=True).status.exit_status == 0
