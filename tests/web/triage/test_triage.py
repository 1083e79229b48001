"""Only an outcome that does harm fails the run, and it is named after that harm."""

import json
import re
from collections import Counter
from urllib.parse import urlencode

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.base.errors import ConfigError
from fencepost.storage.sql.catalog import Column, Table
from fencepost.web.adapters.frameworks.base import HttpResponse
from fencepost.web.adapters.frameworks.operations import payload_of
from fencepost.web.data.options import Declarations
from fencepost.web.execution.changes import Change, ChangeType, distance
from fencepost.web.execution.names import is_named_like_log, is_statistic
from fencepost.web.triage.values import is_typed


@pytest.mark.slow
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
    notes = [each for each in outcome.report["findings"] if not each["harmful"]]
    assert {each["subject"] for each in notes if each["rule"] == "first-use"} == {"club_sitesettings"}
    assert {(each["endpoints"][0], each["symptom"]) for each in notes if each["rule"] != "first-use"} == {
        ("POST /harmless/append", "not-serializable"),
        ("POST /harmless/rename", "accepted-twice"),
        ("POST /harmless/rename", "half-done"),
        ("POST /harmless/sign_in", "accepted-twice"),
        ("POST /harmless/toggle", "lost-update"),
        ("POST /harmless/view", "lost-update"),
    }
    assert len(outcome.examined) == 17
    findings = {
        (each["endpoints"][0], each["scenario"]): each for each in outcome.report["findings"] if each["harmful"]
    }
    assert ("POST /harmful/refund", "crash") in findings
    stuck = findings["POST /harmful/export", "crash"]
    assert stuck["key"]["subject"] == "club_export"
    assert "expire" in stuck["help"]
    assert "alert" in outcome.obstacles("POST /harmful/pay_and_alert")[0]


@pytest.mark.slow
def test_the_rank_follows_the_consequence(project):
    report = project("django_consequences").run().report
    found = {}
    for finding in report["findings"]:
        assert finding["harmful"] == bool(finding["evidence"])
        found.setdefault(finding["endpoints"][-1], set()).add((finding["symptom"], finding["evidence"]))
    assert found == {
        "POST /correct/gives_way": {("accepted-twice", None)},
        "POST /minor/trail": {("duplicate-rows", None), ("half-done", None)},
        "POST /minor/trail_that_is_read": {("duplicate-rows", None), ("half-done", None)},
        "POST /serious/trail_that_is_checked": {("duplicate-rows", "double-gain")},
        "POST /serious/parcel": {("duplicate-rows", "double-gain")},
        "POST /minor/digits_in_trail": {("duplicate-rows", None), ("half-done", None)},
        "POST /serious/ledger": {("duplicate-rows", "double-gain"), ("half-done", "lost-data")},
        "POST /minor/redirect": {("accepted-twice", None)},
        "POST /serious/admission": {("accepted-twice", "double-gain")},
        "POST /serious/ignores_loss": {("accepted-twice", "double-gain")},
        "POST /minor/visit": {("duplicate-rows", None)},
        "POST /serious/upsert": {("duplicate-rows", "double-gain")},
        "POST /serious/gain_after_visit": {("accepted-twice", "double-gain")},
        "POST /minor/singleton": {("duplicate-rows", None)},
        "POST /serious/keyed_row": {("duplicate-rows", "double-gain")},
        "POST /type_blurb": {("lost-update", None)},
        "POST /withdraw": {("lost-update", "wrong-value")},
        "POST /add_royalties": {("lost-update", "wrong-value")},
        "POST /serious/redirect_that_varies": {("lost-update", "wrong-value")},
        "POST /serious/number_beside_trail": {("applied-twice", "wrong-value"), ("half-done", "lost-data")},
        "POST /minor/mail_about_typed_text": {("mail-twice", None), ("effect-lost", None)},
        "POST /serious/mail_about_stored_text": {("mail-twice", "repeated-effect"), ("effect-lost", None)},
        "POST /minor/gap": {("half-done", None)},
        "POST /serious/count": {("half-done", "lost-data")},
        "POST /minor/blank": {("half-done", None)},
        "POST /minor/constant_text": {("half-done", None)},
        "POST /serious/typed_text": {("half-done", "lost-data")},
        "POST /minor/exception": {("server-error", None)},
        "POST /serious/exception": {("server-error", "failed-request")},
    }
    errors = {(each["endpoints"][0], each["scenario"]): each for each in report["findings"] if each["harmful"]}
    assert "no single step is known to work" in errors["POST /serious/upsert", "double_submit"]["help"]
    assert errors["POST /serious/ledger", "crash"]["location"]["function"] == "release"
    assert errors["POST /serious/gain_after_visit", "double_submit"]["key"]["subject"] == "studio_review"
    assert all(finding["regression_test"] for finding in errors.values())


@pytest.mark.slow
def test_a_symptom_can_be_raised_or_lowered(project):
    options = ["-o", "fencepost_errors=server-error", "-o", "fencepost_notes=lost-update duplicate-rows"]
    outcome = project("django_consequences").run(*options, "-k", "minor and exception or parcel")
    assert [(each["symptom"], each["rule"], each["evidence"]) for each in outcome.report["findings"]] == [
        ("server-error", "exception", None),
        ("duplicate-rows", "lowered", "double-gain"),
    ]
    assert outcome.exit_status == 1


@pytest.mark.parametrize(
    ("ranks", "message"),
    [
        ({"errors": ["lost-updates"]}, "unknown symptom 'lost-updates' in fencepost_errors; choose from"),
        ({"errors": ["leftovers"], "notes": ["leftovers"]}, "leftovers is in both"),
    ],
)
def test_an_invalid_rank_is_refused(ranks, message):
    with pytest.raises(ConfigError, match=message):
        Declarations(**ranks)


@settings(max_examples=100)
@given(text=st.text(), encode=st.sampled_from([json.dumps, urlencode]))
def test_any_text_in_a_payload_is_typed(text, encode):
    typed = payload_of("", "", encode({"title": text}).encode).words
    assert is_typed("title", text, typed)


@pytest.mark.parametrize(
    ("column", "stored", "expected"),
    [
        ("price", "12.50", True),
        ("count", "100.00", True),
        ("slug", "dunes-at-dusk", True),
        ("is_public", "t", True),
        ("is_paid", "t", False),
        ("status", "paid", False),
        ("total", "1250", False),
    ],
)
def test_a_typed_value_may_be_stored_in_another_form(column, stored, expected):
    body = json.dumps({"price": 12.5, "name": "Dunes at Dusk", "isPublic": True})
    assert is_typed(column, stored, payload_of("application/json", "count=100", body.encode).words) is expected


@pytest.mark.slow
def test_a_response_that_the_other_serial_order_gives_is_not_broken(project):
    findings = project("django_triage").run("test_tab.py::test_settling").report["findings"]
    (pair,) = [each for each in findings if len(each["endpoints"]) == 2]
    assert (pair["symptom"], pair["harmful"]) == ("not-serializable", True)


@pytest.mark.slow
def test_a_lost_update_is_explained_with_the_table_that_has_lost_it(project):
    findings = project("django_triage").run("test_tab.py::test_printing").report["findings"]
    (finding,) = [each for each in findings if each["harmful"]]
    assert re.search(r"club_member\.balance is -?\d+, not -?\d+$", finding["message"])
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
