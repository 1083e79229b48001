"""Only an outcome that does harm fails the run, and it is named after that harm."""

from collections import Counter

import pytest
from fencepost.web.triage.minor import MinorChanges

from fencepost.findings.kinds import Symptom
from fencepost.storage.sql.catalog import Column, Table
from fencepost.web.adapters.frameworks.base import HttpResponse
from fencepost.web.data.rules import Rule
from fencepost.web.execution.changes import Change, ChangeType, distance
from fencepost.web.execution.names import is_named_like_log, is_statistic
from fencepost.web.triage.harm import Harm


def test_harm_is_told_from_noise(project):
    # Every request also creates the row of a settings singleton, which must not taint it.
    outcome = project("django_triage").run("test_club.py")
    assert outcome.symptoms() == {
        "POST /harmful/admit": {"accepted-twice"},
        "POST /harmful/book": {"lost-update"},
        "POST /harmful/cache_lock": {"broken-from-then-on"},
        "POST /harmful/confirm": {"accepted-twice"},
        "POST /harmful/export": {"broken-from-then-on"},
        "POST /harmful/number": {"not-serializable"},
        "POST /harmful/pay": {"applied-twice"},
        "POST /harmful/pay_and_alert": {"accepted-twice", "applied-twice"},
        "POST /harmful/pay_with_receipt": {"applied-twice", "half-done"},
        "POST /harmful/refund": {"applied-twice"},
        "POST /harmful/sign_in": {"accepted-twice"},
    }
    assert outcome.symptoms(harmful=False) == {
        "POST /harmless/append": {"not-serializable"},
        "POST /harmless/rename": {"accepted-twice", "half-done"},
        "POST /harmless/view": {"lost-update"},
    }
    assert len(outcome.examined) == 17
    findings = {(each["endpoints"][0], each["scenario"]): each for each in outcome.report["findings"]}
    assert ("POST /harmful/refund", "crash") in findings
    stuck = findings["POST /harmful/export", "crash"]
    assert stuck["key"]["subject"] == "club_export"
    assert "expire" in stuck["help"]
    assert "alert" in outcome.obstacles("POST /harmful/pay_and_alert")[0]


def test_the_rank_follows_the_consequence(project):
    report = project("django_consequences").run().report
    found = {}
    for finding in report["findings"]:
        found.setdefault(finding["endpoints"][0], set()).add((finding["symptom"], finding["rule"]))
    assert found == {
        "POST /minor/blank": {("half-done", "blank")},
        "POST /minor/gap": {("half-done", "gap")},
        "POST /minor/trail": {("duplicate-rows", "trail"), ("half-done", "trail")},
        "POST /minor/trail_that_is_read": {("duplicate-rows", "trail"), ("half-done", "trail")},
        "POST /minor/redirect": {("accepted-twice", "redirect")},
        "POST /serious/admission": {("accepted-twice", "harm")},
        "POST /serious/trail_that_is_checked": {("duplicate-rows", "checked-duplicate")},
        "POST /minor/visit": {("duplicate-rows", "visit")},
        "POST /serious/count": {("half-done", "harm")},
        "POST /serious/gain_after_visit": {("accepted-twice", "harm")},
        "POST /serious/redirect_that_varies": {("lost-update", "harm")},
        "POST /serious/ignores_loss": {("accepted-twice", "harm")},
        "POST /serious/ledger": {("duplicate-rows", "checked-duplicate"), ("half-done", "harm")},
        "POST /serious/number_beside_trail": {("applied-twice", "harm"), ("half-done", "harm")},
        "POST /serious/text": {("half-done", "harm")},
        "POST /serious/upsert": {("duplicate-rows", "checked-duplicate")},
    }
    errors = {(each["endpoints"][0], each["scenario"]): each for each in report["findings"] if each["harmful"]}
    assert "add a constraint" in errors["POST /serious/upsert", "double_submit"]["help"]
    assert errors["POST /serious/ledger", "crash"]["location"]["function"] == "release"
    assert errors["POST /serious/gain_after_visit", "double_submit"]["key"]["subject"] == "studio_review"
    assert list(report["dismissed"]["no-gain"]) == ["POST /correct/gives_way"]
    assert all(finding["regression_test"] for finding in errors.values())


def test_an_outcome_that_differs_from_the_other_serial_order_only_in_its_trail_is_a_note():
    entry = Counter([Change(ChangeType.INSERT, "history", "", "", "", "owner=A")])
    owner = Counter([Change(ChangeType.UPDATE, "ticket", "id=1", "owner", "NULL", "A")])

    def judge_rows(view):
        return Harm(Symptom.LOST_UPDATE, "ticket", extra=owner) if view(entry) else None

    assert MinorChanges({"history"}, set()).judge(judge_rows).rule is Rule.TRAIL
    assert MinorChanges(set(), set()).judge(judge_rows).rule is Rule.HARM


def test_a_response_that_the_other_serial_order_gives_is_not_broken(project):
    findings = project("django_triage").run("test_tab.py::test_settling").report["findings"]
    (pair,) = [each for each in findings if len(each["endpoints"]) == 2]
    assert (pair["symptom"], pair["harmful"]) == ("not-serializable", True)


def test_a_lost_update_is_explained_with_the_table_that_has_lost_it(project):
    (finding,) = project("django_triage").run("test_tab.py::test_printing").report["findings"]
    assert "an update of club_member is lost" in finding["message"]
    assert "reads club_member" in finding["notes"][0]


@pytest.mark.parametrize(
    ("location", "outline"),
    [
        ("", "302"),
        ("http://testserver/orders/17/?next=/a", "302 to /orders/*/"),
        ("/confirm/abcdefghijklmnopqrstuvwxyz", "302 to /confirm/*"),
    ],
)
def test_the_outline_of_a_redirect_has_no_identifier(location, outline):
    assert HttpResponse(302, location).outcome().outline == outline


def test_a_changed_reference_is_no_amount():
    amount = Change(ChangeType.UPDATE, "order", "id=1", "next_id", "1", "2")
    reference = Change(ChangeType.UPDATE, "order", "id=1", "owner", "1", "2", is_reference=True)
    assert amount.is_numeric
    assert not reference.is_numeric
    assert distance(Counter([amount]), Counter([reference])) == 2


@pytest.mark.parametrize(
    ("name", "column", "expected"),
    [
        ("django_admin_log", "id", True),
        ("club_auditlog", "id", True),
        ("shop_catalog", "id", False),
        ("hall_auditorium", "id", False),
        ("news_blog", "id", False),
        ("transaction", "issued_at", True),
        ("transaction", "amount", False),
    ],
)
def test_a_log_is_told_from_other_tables(name, column, expected):
    assert is_named_like_log(Table(name=name, columns=(Column(column),))) is expected


@pytest.mark.parametrize(
    ("column", "before", "after", "expected"),
    [
        ("view_count", "NULL", "1", True),
        ("num_views", "7", "8", True),
        ("views", "7", "6", False),
        ("visits", "5", "15", False),
        ("visits_left", "7", "8", False),
    ],
)
def test_a_statistic_counts_requests(column, before, after, expected):
    assert is_statistic(Change(ChangeType.UPDATE, "card", "id=1", column, before, after)) is expected
