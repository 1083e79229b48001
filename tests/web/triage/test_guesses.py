"""A guess may rank a finding, but only a proof or the user may remove one."""

import tomllib
from types import SimpleNamespace
from unittest import mock

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.rules import Evidence, Rule
from fencepost.web.scenarios import races
from fencepost.web.triage.harm import Harm, Proof


def rules_of(outcome):
    """Return the rules of the findings, by the last word of each endpoint."""
    found = {}
    for finding in outcome.report["findings"]:
        name = " and ".join(each.replace("/", ".").rpartition(".")[2] for each in finding["endpoints"])
        found.setdefault(name, set()).add(finding["rule"])
    return found


@pytest.mark.slow
def test_no_rule_and_no_filter_swallows_the_bug_that_was_written_for_it(project):
    outcome = project("django_guesses").run("test_dismissals.py")
    assert rules_of(outcome) == {
        "beside_a_statistic": {"harm"},
        "add_tray": {"harm"},
        "drop_when_busy": {"no-evidence"},
        "hand_out": {"no-gain"},
        "append_remark": {"second-click"},
        "take_batch": {"repeated-delete"},
        "taste_once": {"shared-session"},
        "add_to_latest_order": {"no-evidence"},
        "count_event_once": {"harm"},
        "sign_in_with_gift": {"failed-login"},
        "queue_payout": {"requeued"},
        "sell_tray": {"harm"},
        "two_bugs_in_one_table": {"harm"},
        "lock_on_request": {"harm"},
        "order_as_new_regular": {"checked-duplicate"},
        "order_with_new_recipe": {"first-use"},
        "return_batch": {"harm", "no-evidence"},
    }
    found = {(each["endpoints"][0], each["symptom"]) for each in outcome.report["findings"]}
    assert found >= {
        ("POST /add_to_latest_order", "not-serializable"),
        ("POST /two_bugs_in_one_table", "accepted-twice"),
        ("POST /two_bugs_in_one_table", "lost-update"),
    }
    dismissed = {rule: set(endpoints) for rule, endpoints in outcome.report["dismissed"].items()}
    # A session is signed with the current second, which is another one in a run that has been slow.
    assert dismissed.pop("incidental", set()) <= {"POST /sign_in_with_gift", "POST /taste_once"}
    assert dismissed == {
        "declared": {"POST /only_a_statistic"},
        "clean-refusal": {"POST /refuse_when_busy"},
    }


def test_a_race_that_does_not_repeat_itself_is_a_note(monkeypatch):
    error = Harm(Symptom.LOST_UPDATE, "till").shown_by(Proof(Evidence.WRONG_VALUE))
    monkeypatch.setattr(races, "judge_race", mock.Mock(side_effect=[error, Rule.INCIDENTAL]))
    search = SimpleNamespace(testbed=mock.Mock(), _parts=(), scenario=None)
    result = races.RequestRace._confirmed(search, races.HarmfulRace(error, mock.Mock(), mock.Mock()))
    assert (result.harm.rule, result.harm.proof) == (Rule.UNCONFIRMED, error.proof)


@pytest.mark.slow
def test_a_computed_date_is_a_value_and_a_time_from_the_clock_is_not(project):
    outcome = project("django_guesses").run("test_dates.py")
    assert outcome.symptoms() == {
        "POST /renew": {"lost-update"},
        "POST /renew_from_now": {"lost-update"},
        "POST /renew_once": {"applied-twice"},
        "POST /renew_after_claim": {"half-done"},
        "POST /add_period": {"not-serializable"},
        "POST /rename_plan": {"lost-update"},
    }
    assert outcome.symptoms(harmful=False) == {}
    assert len(outcome.examined) == 11
    (renewal,) = [each for each in outcome.report["findings"] if each["endpoints"] == ["POST /renew"]]
    assert renewal["difference"].endswith("is 2020-01-31 00:00:00; a run without the race leaves 2020-03-01 00:00:00")


@pytest.mark.slow
def test_a_deadline_that_is_set_back_to_null_is_an_error_and_the_present_time_is_not(project):
    outcome = project("django_guesses").run("test_dates.py", "-k", "rename or reminder or stamp", "--fencepost-pairs=6")
    assert rules_of(outcome) == {
        "right_reminder and rename_plan": {"harm"},
        "right_stamp and rename_plan": {"no-evidence"},
    }


@pytest.mark.slow
def test_a_lost_renewal_goes_from_red_to_green(project):
    bakery = project("django_guesses")
    bakery.keep_regression_tests(bakery.run("test_dates.py::test_view[renew]"))
    messages, passed = bakery.run_regression_tests()
    assert (len(messages), passed) == (1, 0)
    bakery.edit([("bakery/dates.py", "Plan.objects.get().paid_until + MONTH", 'F("paid_until") + MONTH')])
    assert bakery.run_regression_tests() == ([], 1)
    assert bakery.run("test_dates.py::test_view[renew]").exit_status == 0


@pytest.mark.slow
def test_a_caller_stands_in_only_for_the_writes_and_the_rows_that_it_protects(project):
    outcome = project("django_guesses").run("test_callers.py", "--fencepost-exclude=/lock_excluded")
    assert rules_of(outcome) == {
        "under_child": {"harm"},
        "after_claim_of_child": {"harm"},
        "under_one_of_two": {"harm"},
        "with_other_branch": {"harm"},
        "checked_by_request": {"harm"},
        "under_excluded_caller": {"caller"},
        "under_parent": {"caller"},
        "under_cache_lock": {"caller"},
        "before_request": {"arrangement"},
        "fit_lamp": {"arrangement"},
    }
    assert outcome.report["dismissed"]["safe-caller"].keys() == {
        "function bakery.callers.in_transaction",
        "function bakery.callers.under_own_row",
    }


@pytest.mark.slow
def test_what_writes_in_a_test_is_examined_or_else_counts_against_the_run(project):
    bakery = project("django_guesses")
    outcome = bakery.run("test_unseen.py", "--fencepost-accept")
    assert rules_of(outcome) == {"tip": {"harm"}, "count_wrong_code": {"harm"}}
    assert "function bakery.unseen.seldom" in outcome.examined
    assert "was not recorded" in outcome.obstacles("function bakery.models.Cake.save")[0]
    accepted = tomllib.loads((bakery.directory / "fencepost-accepted.toml").read_text())
    assert {
        each["endpoint"].removeprefix("function bakery."): each["obstacles"] for each in accepted["unsupported"]
    } == {
        "unseen.print_receipt": ["blocked"],
        "unseen.heat": ["blocked"],
        "unseen.count_erratically": ["other"],
        "unseen.Sale.__init__": ["unrecorded"],
        "unseen.sales": ["unrecorded"],
        "unseen.TipForm.clean": ["unrecorded"],
    }
    assert outcome.exit_status == 0


@pytest.mark.slow
def test_a_finding_that_rests_on_a_guess_is_a_note(project):
    outcome = project("django_guesses").run("test_alarms.py", "--fencepost-pairs=6")
    assert rules_of(outcome) == {
        "take_payment": {"harm"},
        "take_fee": {"mocked-effect"},
        "credit_event": {"shared-key"},
        "buy_cake and save": {"arrangement"},
    }
    assert "function bakery.alarms.next_number" in outcome.examined
    assert not outcome.report["errors"]


@pytest.mark.slow
def test_a_rival_that_only_its_borrowed_session_stops_gives_a_note(project):
    outcome = project("django_guesses").run("test_accounts.py")
    of_rivals = [each for each in outcome.report["findings"] if each["scenario"] == "rival"]
    assert {(each["endpoints"][0], each["rule"]) for each in of_rivals} == {
        ("POST /change_password", "shared-session"),
        ("POST /leave_staff", "shared-session"),  # with all three members of the staff
        ("POST /leave_staff", "harm"),  # with the last two
    }
    assert outcome.symptoms() == {"POST /leave_staff": {"accepted-twice"}}


@pytest.mark.slow
def test_a_mail_to_another_recipient_is_not_said_to_be_sent_twice(project):
    findings = project("django_guesses").run("test_mails.py").report["findings"]
    assert {each["message"] for each in findings if each["symptom"] == "mail-twice"} == {
        "if POST /mail_baker_again is sent twice at once, a mail is sent twice",
        "if POST /mail_apprentice is sent twice at once, a mail is sent that a run without the race does not send",
    }


@pytest.mark.slow
def test_the_code_under_test_does_not_notice_that_it_is_recorded(project):
    assert "5 passed" in project("django_guesses").run("test_observers.py").output
