"""A name may rank a finding, but never delete it. A refusal is one whatever its status."""

import re
import shutil
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.options import Declarations
from fencepost.web.data.results import NO_USER
from fencepost.web.data.rules import Rank, Rule, evidence_table
from fencepost.web.scenarios.rivals.contentions import PRESUMED_PRIVATE
from tests.web.conftest import PROJECTS

MANUAL = Path(__file__).parents[3] / "docs" / "plugin.md"
FIX = (
    "door/views.py",
    'Ticket.objects.update(is_used=True)\n    return JsonResponse({"ok": True,',
    'won = Ticket.objects.filter(is_used=False).update(is_used=True)\n    return JsonResponse({"ok": bool(won),',
)


def rules_of(outcome, scenario="double_submit"):
    findings = [each for each in outcome.report["findings"] if each["scenario"] == scenario]
    return {each["endpoints"][0]: (each["symptom"], each["rule"]) for each in findings}


@pytest.mark.slow
def test_what_a_view_does_decides_the_rank(project):
    outcome = project("django_refusals").run("-v")
    assert rules_of(outcome) == {
        "DELETE /discard": ("accepted-twice", "repeated-delete"),
        "POST /activate": ("accepted-twice", "no-evidence"),
        "POST /cool_down": ("accepted-twice", "harm"),
        "POST /count_scan": ("lost-update", "harm"),
        "POST /discard": ("accepted-twice", "no-evidence"),
        "POST /record_in_log": ("not-serializable", "log"),
        "POST /record_in_trail": ("not-serializable", "harm"),
        "POST /reserve": ("accepted-twice", "harm"),
        "POST /scan_json": ("accepted-twice", "harm"),
        "POST /scan_page": ("accepted-twice", "harm"),
        "POST /scan_redirect": ("accepted-twice", "harm"),
        "POST /set_pin": ("accepted-twice", "no-evidence"),
        "POST /use_visit": ("lost-update", "harm"),
    }
    assert rules_of(outcome, "crash") == {
        "POST /record_in_log": ("leftovers", "log"),
        "POST /record_in_trail": ("leftovers", "no-evidence"),
    }
    assert len(outcome.examined) == 15
    assert outcome.report["dismissed"] == {}


@pytest.mark.slow
def test_the_regression_test_of_a_quiet_refusal_passes_after_the_fix(project):
    door = project("django_refusals")
    door.keep_regression_tests(door.run("-k", "scan_json"))
    assert door.run_regression_tests() == (["accepted twice"], 0)
    door.edit([FIX])
    assert door.run_regression_tests() == ([], 1)


@pytest.mark.slow
def test_declared_logs_and_statistics_are_counted_as_dismissed(project):
    declarations = ["-o", "fencepost_logs=door_tr*\ndoor_typo", "-o", "fencepost_statistics=door_ticket.scans"]
    outcome = project("django_refusals").run("--fencepost-strict", *declarations, "-k", "trail or count_scan")
    assert outcome.report["findings"] == []
    assert outcome.report["dismissed"]["declared"].keys() == {"POST /count_scan", "POST /record_in_trail"}
    assert outcome.report["caveats"] == ["door_typo in fencepost_logs is no table of the database"]
    assert outcome.exit_status == 0


@pytest.mark.slow
@pytest.mark.parametrize("names", ["meaningless", "misleading"])
@pytest.mark.parametrize(
    ("name", "bugs"), [("django_shop", 6), ("django_market", 8), ("sqlalchemy_bank", 2), ("sqlalchemy_tickets", 4)]
)
def test_no_bug_disappears_unannounced_with_other_names(project, name, bugs, names):
    demo = project(name)
    shutil.copy(PROJECTS / "renaming.py", demo.directory)
    report = demo.run("-p", "renaming", f"--names={names}", "-k", "not right").report
    faulty = {endpoint for endpoint in report["endpoints"] if "/wrong" in endpoint}
    assert len(faulty) == bugs
    subjects = {each["subject"] for each in report["findings"]} - {"send mail"}
    assert subjects
    assert all(re.match(r"t\d", subject) for subject in subjects)

    reported = {endpoint for each in report["findings"] for endpoint in each["endpoints"]}
    # Only names tell which table has the users, and whether a row that refers to one is open to the others.
    skipped = report["skipped"]["two_users"]
    assert faulty <= {*reported, *skipped.get(NO_USER, []), *skipped.get(PRESUMED_PRIVATE, [])}


def test_the_manual_has_the_table_of_the_evidence():
    assert evidence_table() in MANUAL.read_text()


def test_no_rule_dismisses_for_a_name():
    by_name = [rule for rule in Rule if "named" in rule.description]
    assert by_name
    assert {rule.rank for rule in by_name} == {Rank.NOTE}


@pytest.mark.parametrize(
    "entries", [{"logs": ["a, b"]}, {"logs": ["a b"]}, {"statistics": ["views"]}, {"statistics": ["post."]}]
)
def test_an_invalid_declaration_is_refused(entries):
    with pytest.raises(ConfigError, match="invalid entry"):
        Declarations(**entries)
