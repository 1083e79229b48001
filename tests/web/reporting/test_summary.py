"""The terminal section and the exit status."""

from collections import Counter
from dataclasses import replace
from itertools import permutations

import pytest

from fencepost.findings.diagnostics import Location
from fencepost.findings.kinds import Symptom
from fencepost.web.adapters.tasks.base import TaskCall
from fencepost.web.data.findings import Consequence, Scenario
from fencepost.web.data.obstacles import Aborted, InternalFailure, NotExamined, Unsuitable, UnsupportedStack
from fencepost.web.data.results import NO_USER, Competition, Edits, EndpointResult, Exploration, Pairs, Results, Skip
from fencepost.web.data.rules import Evidence, Rule
from fencepost.web.data.units import UnitKind
from fencepost.web.recording.recorder import Recorder
from fencepost.web.reporting import page
from fencepost.web.reporting.causes import find_causes
from tests.web.reporting.samples import blocked, crash, examined, race, report_of, results_of, text_of, whole_suite

MYSQL = UnsupportedStack("uses MySQL, which is not supported")


def test_one_line_is_one_entry_with_its_worst_symptom():
    mild = race("buy", Symptom.SERVER_ERROR, endpoints=["POST /cart"])
    worst = race("buy", Symptom.ACCEPTED_TWICE, scenario=Scenario.TWO_USERS, regression_test="def test(): ...")
    assert text_of(report_of(results_of(mild, race(), worst))) == (
        """\
error[accepted-twice]: POST /buy shows accepted-twice
  --> shop/views.py:17 in buy
17 | product.save()
    request A    UPDATE product  views.py:17
    request B    UPDATE product  views.py:17
  help: lock the row (fencepost explain lost-update)
  regression test: results/regression_buy_accepted_twice.py
  reproduce: pytest --fencepost test_shop.py::test_buy

examined: 2 of 2 endpoints
found:    1 new finding
report:   results/web.html (or -v) has details
help:     fix the findings, or accept them with --fencepost-accept"""
    )


def test_a_second_bug_in_one_function_and_table_is_named_by_its_read():
    first, second = (Location("shop/views.py", line, "buy", "Product.objects.get()") for line in (12, 15))
    findings = [race(stale_read=first), race(stale_read=first, test="other"), race(stale_read=second, line=18)]
    report = report_of(results_of(*findings))
    assert "  also: lost-update of product in a race after the read at shop/views.py:15 in buy\n" in text_of(report)
    assert len(report.failing[0].parts) == 2


@pytest.mark.parametrize(("reasons", "count"), [([NO_USER, NO_USER], 1), ([NO_USER, "nothing is shared"], 0)])
def test_a_run_that_recognizes_no_user_says_so_once(reasons, count):
    skips = [{Skip(Competition.TWO_USERS, reason)} for reason in reasons]
    endpoints = {f"POST /{number}": replace(examined(), skips=each) for number, each in enumerate(skips)}
    assert text_of(report_of(results_of(endpoints=endpoints))).count("fencepost_users") == count


def test_a_narrowed_run_names_the_pairs_that_it_has_left_out():
    results = results_of(edits=Edits(unaffected={"PUT /a"}), pairs=Pairs(left_out={("POST /buy", "PUT /a")}))
    assert "left out: POST /buy against PUT /a\n" in text_of(report_of(results, revision="main"))


def test_the_consequence_decides_the_order_and_then_the_evidence_and_then_races_come_before_crashes():
    expected = [
        race("g", evidence=Evidence.WRONG_VALUE, consequence=Consequence.WRONG_NUMBER),
        crash("e", evidence=Evidence.LOST_DATA),
        race("a", Symptom.ACCEPTED_TWICE, line=1),
        race("b", Symptom.NOT_SERIALIZABLE, line=2),
        crash("d", Symptom.BROKEN, line=2),
        race("c", Symptom.ACCEPTED_TWICE, line=3, rule=Rule.NO_EVIDENCE),
    ]
    for findings in permutations(expected):
        assert [cause.worst for cause in find_causes(findings)] == expected


def test_a_write_that_is_flushed_at_different_lines_of_a_function_is_one_cause():
    findings = [race(line=17), race(line=18, test="test_shop.py::test_buy_without_history")]
    assert [cause.findings for cause in find_causes(findings)] == [findings]


def crash_in(function, *routes, **changes):
    return [crash(function, endpoints=[f"POST /{route}"], **changes) for route in routes]


CHECK = {"stale_read": Location("shop/forms.py", 5, "clean")}
FIXES = {
    "one check": ([race(name, **CHECK) for name in "abc"], ["abc"]),
    "one read for two bugs": (
        [race("a", **CHECK), race("b", affects=frozenset({"product.price"}), **CHECK)],
        ["a", "b"],
    ),
    "one function": ([race("a"), race("a", subject="voucher", scenario=Scenario.PAIR), crash("a")], ["a"]),
    "only the same advice": ([crash("a"), crash("b")], ["a", "b"]),
    "crashes of one request": ([crash("a"), *crash_in("b", "a"), race("b")], ["ab"]),
    "races of one request": ([race("a"), race("b", endpoints=["POST /a"])], ["a", "b"]),
    "a chain of helpers": ([*crash_in("a", "x", "y"), *crash_in("b", "y", "z")], ["a", "b"]),
    "a note in between": ([crash("a"), crash("b"), *crash_in("a", "b", rule=Rule.NO_EVIDENCE)], ["a", "b"]),
}


@pytest.mark.parametrize(("findings", "functions"), FIXES.values(), ids=FIXES)
def test_one_fix_is_one_finding(findings, functions):
    for order in permutations(findings):
        causes = report_of(results_of(*order)).causes
        found = [{each.diagnostic.location.function for each in cause.findings} for cause in causes]
        assert found == [set(each) for each in functions]


def test_only_the_worst_errors_have_a_timeline_and_the_notes_of_one_kind_have_one_line():
    errors = [race(f"e{number}", evidence=Evidence.WRONG_VALUE, background=["B is a copy"]) for number in range(12)]
    names = ["e0", *(f"n{number}" for number in range(25))]
    notes = [make(name, subject="tag", rule=Rule.NO_EVIDENCE) for name in names for make in (race, crash)]
    results = results_of(*errors, *notes)
    quiet, verbose = (text_of(report_of(results, verbose=each), width=120) for each in (False, True))
    assert [quiet.count(text) for text in ("error[", "reproduce:", "request A", "note[")] == [12, 12, 3, 1]
    assert (
        "\nnote[lost-update]: shop/views.py:17 in n0: POST /n0 shows lost-update; likewise at POST /n1, POST /n10, "
        "POST /n11 and 21\n  more (and 25 more notes)\n"
    ) in quiet
    assert "  also: a note: POST /e0 shows lost-update (and 1 more note)\n" in quiet
    assert "12 new findings, 25 notes" in quiet
    assert verbose.count("request A") == len(results.findings)
    for detail in ("wrong-value", "B is a copy"):
        assert [detail in text for text in (quiet, verbose, page.render(report_of(results)))] == [False, True, True]


def test_a_note_has_one_line_for_its_function_unless_many_have_its_kind():
    def note(name, *arguments, **changes):
        return race(name, *arguments, **{"subject": name, "rule": Rule.NO_EVIDENCE} | changes)

    notes = [
        *(note(name) for name in ("a", "b", "c", "changed")),
        *(note(name, Symptom.ACCEPTED_TWICE) for name in "de"),
        crash("d", rule=Rule.NO_EVIDENCE),
        note("f", rule=Rule.MOCKED_LOCK),
        note("g", scenario=Scenario.PAIR, endpoints=["POST /g", "DELETE /g"]),
    ]
    report = report_of(results_of(*notes, edits=Edits(functions={"shop/views.py::changed"})), revision="main")
    assert [line.partition(" in ")[2] for line in text_of(report).splitlines() if line.startswith("note[")] == [
        "changed: POST /changed shows lost-update",
        "d: POST /d shows accepted-twice (and 1 more note)",
        "e: POST /e shows accepted-twice",
        "a: POST /a shows lost-update; likewise at POST /b and POST /c",
        "f: POST /f shows lost-update",
        "g: POST /g shows lost-update",
    ]


def test_the_line_of_a_function_goes_to_its_worst_note_and_is_never_cut_off():
    lesser = race("buy", Symptom.ACCEPTED_TWICE, rule=Rule.NO_EVIDENCE, consequence=Consequence.TWO_SUCCESSES)
    worst = race("buy", rule=Rule.NO_EVIDENCE, consequence=Consequence.WRONG_NUMBER)
    assert text_of(report_of(results_of(lesser, worst)), width=60).startswith(
        "note[lost-update]: shop/views.py:17 in buy: POST /buy shows\n  lost-update (and 1 more note)\n"
    )


def test_on_a_pull_request_changed_code_comes_first_and_old_code_says_what_exposes_it():
    old = race("buy", consequence=Consequence.STAYS_BROKEN)
    changed = race("sell")
    links = {(old.test, endpoint): "shop/views.py::sell" for endpoint in ("POST /buy", "POST /sell")}
    edits = Edits(functions={"shop/views.py::sell"}, links=links)
    report = report_of(results_of(old, changed, edits=edits), revision="main")
    assert [cause.worst for cause in report.failing] == [changed, old]
    notes = [line for line in text_of(report).splitlines() if "note:" in line]
    assert notes == [
        "  note: these lines have not changed, but POST /buy exposes them since the edit to shop/views.py::sell"
    ]


def test_notes_are_counted_unless_they_are_asked_for():
    notes = [race("a", Symptom.SERVER_ERROR, line=1), race("b", Symptom.SERVER_ERROR), crash("c", Symptom.MAIL_TWICE)]
    quiet, verbose, strict = (
        report_of(results_of(*notes), **options) for options in ({}, {"verbose": True}, {"strict": True})
    )
    assert "no new findings, 3 notes\n" in text_of(quiet)
    assert "views.py" not in text_of(quiet)
    assert text_of(verbose).count("note[") == text_of(strict).count("error[") == 3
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
found:    no new findings
report:   results/web.html (or -v) has details"""
    )
    assert report.status.exit_status == 0
    verbose = text_of(report_of(results, verbose=True, settings=report.options.settings))
    assert "POST /search5" in verbose
    assert "explored: 1 race completely and 1 race up to 2 preemptions (46 schedules); 1 crash point" in verbose
    assert "settings: PostgreSQL, ATOMIC_REQUESTS=True" in verbose
    assert max(map(len, text_of(report, width=50).splitlines())) <= 50


def test_a_search_that_was_cut_short_is_always_mentioned():
    explorations = [Exploration(scenario, 1, is_complete=False) for scenario in (Scenario.PAIR, Scenario.CRASH)]
    endpoint = replace(examined(), explorations=explorations)
    text = text_of(report_of(results_of(endpoints={"POST /pay": endpoint})))
    assert "explored: 1 race only in part, only some crash points of 1 request" in text


def test_the_races_that_were_skipped_are_shown_on_request():
    no_user, no_stock = Skip(Competition.TWO_USERS, "no user"), Skip(Competition.LAST_ONE, "no stock")
    endpoints = {
        "PUT /a": replace(examined(), skips={no_user, no_stock}),
        "PUT /b": replace(examined(), skips={no_stock}),
    }
    quiet, verbose = (report_of(results_of(endpoints=endpoints), verbose=each) for each in (False, True))
    phrase = "races between two users at 1 endpoint, and for the last item in stock at 2 endpoints"
    assert f"skipped:  {phrase}\n" in text_of(verbose)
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


def test_dismissed_outcomes_and_their_rules_are_shown_on_request():
    endpoint = replace(examined(), dismissals=Counter({Rule.CLEAN_REFUSAL: 2, Rule.INCIDENTAL: 1}))
    results = results_of(endpoints={"POST /buy": endpoint})
    assert "dismissed" not in text_of(report_of(results))
    line = f"clean-refusal, {Rule.CLEAN_REFUSAL.description}"
    assert line not in text_of(report_of(results))
    assert f"{line}: POST /buy (2)" in text_of(report_of(results, verbose=True))
    assert line in page.render(report_of(results))
    assert report_of(results, strict=True).status.exit_status == 0


@pytest.mark.parametrize("kind", [UnitKind.TASK, UnitKind.COMMAND])
def test_a_task_or_a_command_that_never_writes_is_listed(kind):
    recorder = Recorder()
    with recorder.record(TaskCall(kind, "sweep", print)):
        pass
    assert f"does not write to the database in any test: {kind} sweep" in text_of(report_of(recorder.results))


def test_only_a_long_run_says_where_its_time_has_gone():
    assert "slow:" not in text_of(report_of(results_of(durations_s={"POST /a": 9}, migrations_s=3)))
    text = text_of(report_of(results_of(durations_s={"a": 10, "b": 100, "c": 60, "d": 30}, migrations_s=45)))
    assert "of 200 s in replays, the most went to b (50%), c (30%) and d (15%)" in text
    assert "took 45 s; --no-migrations skips" in text
