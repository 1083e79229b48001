"""A request races a different request to its own endpoint: one that a test has sent, or one that is made up."""

import subprocess

import pytest

MADE_UP = ("test_made_up.py", "--fencepost-pairs=0")
LOCK_CLUB = "    Club.objects.select_for_update().get(pk=1)\n"


def errors(outcome):
    """Return the symptom and the contention of the errors, by the first segment of their route."""
    found = {}
    for finding in outcome.report["findings"]:
        if finding["harmful"]:
            view = finding["endpoints"][0].split("/")[1]
            found.setdefault(view, set()).add((finding["symptom"], finding["contest"] or finding["scenario"]))
    return found


@pytest.mark.slow
def test_a_request_for_another_row_shows_write_skew(project):
    outcome = project("django_rivals").run(*MADE_UP, "-k", "not test_enter and not test_lend")
    assert errors(outcome) == {
        "demote": {("accepted-twice", "two rows")},
        "expel": {("accepted-twice", "two rows")},
        "issue": {("lost-update", "two rows")},
        "approve": {("accepted-twice", "two rows with club_club.places set to 1")},
    }
    assert "for another row of club_member; the other rows like these two were removed\n" in outcome.summary
    assert "note: B is the test's request, for a copy of its row of club_invoice\n" in outcome.summary


@pytest.mark.slow
def test_a_key_hides_no_limit_a_limit_need_not_refuse_and_a_list_may_deadlock(project):
    outcome = project("django_rivals").run(*MADE_UP, "-k", "test_enter or test_lend")
    assert errors(outcome) == {
        "enter": {("accepted-twice", "two keys with club_club.places set to 1")},
        "enter_or_pay": {("not-serializable", "one user with club_entry as after 6 earlier requests")},
        "enter_or_wait": {("not-serializable", "one user with club_club.places set to 1")},
        "lend": {("server-error", "two orders of a list")},
    }
    assert "note: B is the test's request, with a new value for club_entry.key\n" in outcome.summary
    assert "note: B is the test's request, with its list reversed\n" in outcome.summary
    assert outcome.report["skipped"]["rival"] == {
        "the key that stops a second request is not one that the client sends": ["POST /right_enter_once/<int:pk>"]
    }


@pytest.mark.slow
def test_two_rows_are_raced_even_if_the_second_request_only_sets_a_further_time(project):
    (finding,) = project("django_rivals").run("test_last_sibling.py").report["findings"]
    assert (finding["contest"], finding["affects"]) == ("two rows", ["club_club.all_approved_at"])


@pytest.mark.slow
def test_each_adapter_changes_a_key_and_reverses_a_list(project):
    outcome = project("sqlalchemy_rivals").run()
    of_rivals = [each for each in outcome.report["findings"] if each["harmful"] and each["scenario"] == "rival"]
    assert {(each["endpoints"][0], each["contest"]) for each in of_rivals} == {
        ("PUT /flask/deliveries/<reference>", "two keys"),
        ("POST /fastapi/deliveries", "two keys"),
        ("POST /flask/fill", "two orders of a list"),
        ("POST /fastapi/fill", "two orders of a list"),
        ("function depot.empty", "two orders of a list"),
    }


@pytest.mark.slow
def test_two_different_items_may_share_a_new_name(project):
    kitchen = project("flask_kitchen")
    outcome = kitchen.run("-k", "dish")
    assert errors(outcome) == {"dishes": {("server-error", "two keys and one new name")}}

    kitchen.keep_regression_tests(outcome)
    failures, passes = kitchen.run_regression_tests()
    assert (len(failures), passes) == (1, 0)
    upsert = (
        'db.session.execute(db.text("INSERT INTO spice (name) VALUES (:spice) ON CONFLICT DO NOTHING"), request.json)'
    )
    kitchen.edit([("kitchen.py", "def add_dish():\n", f"def add_dish():\n    {upsert}\n")])
    assert kitchen.run_regression_tests() == ([], 1)


@pytest.mark.slow
def test_a_deletion_is_no_excuse_if_the_other_request_has_completed_the_row(project):
    findings = project("flask_kitchen").run("-k", "order or pour").report["findings"]
    assert [(each["location"]["function"], each["symptom"]) for each in findings if each["harmful"]] == [
        ("pour_away", "accepted-twice")
    ]


@pytest.mark.slow
def test_two_accepted_requests_race_if_one_gets_the_other_refused(project):
    selection = ["test_recorded.py::test_ship", "test_recorded.py::test_cancel"]
    outcome = project("django_rivals").run(*selection, "--fencepost-pairs=1")
    assert errors(outcome) == {"set_status": {("accepted-twice", "pair")}}
    pairs = outcome.report["pairs"]
    assert ["POST /right_set_status/<int:pk>"] in pairs["raced"]
    assert [each["endpoints"] for each in pairs["not_staged"]] == [["POST /right_set_remark/<int:pk>"]]


@pytest.mark.slow
@pytest.mark.parametrize(
    "tests",
    [
        ["test_it_is_too_late_to_cancel_after_shipping"],
        ["test_it_is_too_late_to_cancel", "test_ship[set_status]"],
    ],
    ids=["one test", "two tests"],
)
def test_a_request_that_its_test_saw_refused_is_a_rival(project, tests):
    club = project("django_rivals")
    outcome = club.run(*(f"test_recorded.py::{name}" for name in tests))
    assert errors(outcome) == {"set_status": {("accepted-twice", "pair")}}

    club.keep_regression_tests(outcome)
    failures, passes = club.run_regression_tests()
    assert (len(failures), passes) == (1, 0)
    club.edit([("club/views.py", "Order.objects.get(", "Order.objects.select_for_update().get(")])
    assert club.run_regression_tests() == ([], 1)


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_regression_test_of_each_made_up_rival_goes_from_red_to_green(project):
    club = project("django_rivals")
    club.keep_regression_tests(club.run(*MADE_UP, "-k", "not right and not expel and not pay"))
    failures, passes = club.run_regression_tests()
    assert (len(failures), passes) == (6, 0)

    headers = [f"def {view}(request, pk):\n" for view in ("demote", "issue", "approve", "enter", "enter_or_wait")]
    club.edit([("club/views.py", header, header + LOCK_CLUB) for header in headers])
    club.edit(
        [("club/views.py", 'in json.loads(request.body)["rackets"]', 'in sorted(json.loads(request.body)["rackets"])')]
    )
    assert club.run_regression_tests() == ([], 6)


@pytest.mark.slow
def test_a_tried_fix_must_also_hold_for_another_row(project):
    club = project("django_rivals")
    club.edit([("club/views.py", "Invoice.objects.select_for_update().get(", "Invoice.objects.get(")])
    outcome = club.run("test_made_up.py::test_issue", "--fencepost-try-fixes")
    assert errors(outcome) == {
        "issue": {("accepted-twice", "double_submit"), ("applied-twice", "double_submit"), ("lost-update", "two rows")}
    }
    subprocess.run(["patch", "-p1", "--input=results/fixes.diff"], cwd=club.directory, check=True)  # noqa: S607
    assert club.run("test_made_up.py::test_issue").exit_status == 0
