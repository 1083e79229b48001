"""A finding points at the function to fix, and its advice fits what that function does."""

import re
import shutil

import pytest

from fencepost.findings.accepted import read_accepted
from tests.web.conftest import PROJECTS, Project

ENTRY_AT_OVERRIDE = """\
[[finding]]
place = "library/models.py::Tidy.save"
subject = "library_reader"
hazard = "race"
symptom = "lost-update"
endpoints = ["POST /through_setter"]
test = "test_library.py::test_it_responds[through_setter]"
reason = "fines are waived"
"""


@pytest.fixture(scope="module")
def outcome(tmp_path_factory):
    return Project(shutil.copytree(PROJECTS / "django_places", tmp_path_factory.mktemp("places") / "project")).run()


@pytest.fixture(scope="module")
def errors(outcome):
    return {each["endpoints"][0].removeprefix("POST /"): each for each in outcome.report["findings"] if each["harmful"]}


def test_the_place_is_the_function_that_is_responsible_for_both_steps(errors):
    assert {route: finding["location"]["function"] for route, finding in errors.items()} == {
        "behind_decorator": "behind_decorator",
        "behind_mixin": "BehindMixin.post",
        "generic": "CreateModelMixin.create",
        "issues_card": "issues_card",
        "locks_late": "locks_late",
        "locks_nothing": "locks_nothing",
        "through_repository": "through_repository",
        "through_service": "add_fine",
        "through_service_after_check": "add_fine",
        "through_setter": "through_setter",
        "unlocks_early": "unlocks_early",
    }


def test_only_the_endpoints_that_share_a_bug_share_a_finding(errors):
    assert errors["through_service"]["cause"] == errors["through_service_after_check"]["cause"]
    assert len({finding["cause"] for finding in errors.values()}) == len(errors) - 1


@pytest.mark.parametrize(
    "lines",
    [
        ("reader = Reader.objects.get()", "reads library_reader", "return store(reader, fines=reader.fines + 1)"),
        ("reads library_reader (library/views.py:26 in with_reader.wrapper)", "return store(", "writes library_reader"),
        ("writes library_reader, which lasts", "return store(Card(", "writes library_card, which the crash loses"),
    ],
)
def test_both_lines_are_shown(outcome, lines):
    assert re.search(r".*\n.*".join(map(re.escape, lines)), outcome.output)


@pytest.mark.parametrize(
    ("route", "advice"),
    [
        ("through_setter", "select_for_update() inside transaction.atomic()"),
        ("through_service", "select_for_update(), or"),
        ("locks_late", "taken only after the read"),
        ("unlocks_early", "released before the write"),
        ("locks_nothing", "holds only the rows that exist"),
    ],
)
def test_the_advice_names_no_lock_or_transaction_that_is_there(errors, route, advice):
    assert advice in errors[route]["help"]


@pytest.mark.slow
def test_an_entry_of_the_previous_release_still_applies_and_is_moved(project):
    library = project("django_places")
    file = library.directory / "fencepost-accepted.toml"
    file.write_text(ENTRY_AT_OVERRIDE)
    outcome = library.run("-k", "through_setter")
    assert (outcome.exit_status, outcome.report["stale"]) == (0, [])
    library.run("-k", "through_setter", "--fencepost-accept")
    assert ENTRY_AT_OVERRIDE in file.read_text()  # it may accept findings of the other tests
    moved = read_accepted(file)[-1]
    assert (moved.key.place, moved.reason) == ("library/views.py::through_setter", "fines are waived")
