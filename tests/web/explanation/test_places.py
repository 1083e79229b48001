"""A finding points at the function to fix, and its advice fits what that function does."""

import re
import shutil

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.findings.accepted import read_accepted
from fencepost.web.execution import call_sites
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
    return Project(shutil.copytree(PROJECTS / "django_places", tmp_path_factory.mktemp("places") / "project")).run("-v")


@pytest.fixture(scope="module")
def errors(outcome):
    findings = [each for each in outcome.report["findings"] if each["harmful"] and each["scenario"] != "pair"]
    return {each["endpoints"][0].removeprefix("POST /"): each for each in findings}


@pytest.mark.slow
def test_the_place_is_the_function_that_is_responsible_for_both_steps(errors):
    assert {route: finding["key"]["place"].removeprefix("library/views.py::") for route, finding in errors.items()} == {
        "behind_decorator": "behind_decorator",
        "behind_mixin": "BehindMixin.post",
        "careless": "careless",
        "generic": "POST /generic",
        "generic_subclass": "ShelfView",
        "issues_card": "issues_card",
        "locks_late": "locks_late",
        "locks_nothing": "locks_nothing",
        "locks_nothing_late": "locks_nothing_late",
        "through_fake": "through_fake",
        "through_repository": "through_repository",
        "through_service": "add_fine",
        "through_service_after_check": "add_fine",
        "through_setter": "through_setter",
        "unlocks_early": "unlocks_early",
    }


@pytest.mark.slow
def test_a_pair_is_part_of_the_finding_of_the_side_without_the_lock(outcome, errors):
    causes = {each["cause"] for each in outcome.report["findings"] if "POST /careful" in each["endpoints"]}
    assert causes == {errors["careless"]["cause"]}


@pytest.mark.parametrize(
    ("outermost_first", "kept"),
    [
        (["shop/views.py", "tests/fakes.py", "conftest.py"], 1),
        (["test_app.py", "test_app.py", "shop/models.py", "test_app.py"], 3),
        (["/venv/site-packages/library/views.py", "/venv/site-packages/rest_framework/mixins.py"], 1),
    ],
    ids=["fakes", "a view in a test file", "an installed project"],
)
def test_only_lines_of_the_application_can_be_the_place(outermost_first, kept, monkeypatch):
    monkeypatch.setattr("fencepost.web.data.project.PROJECT_DIRECTORY", str(PROJECTS / "django_places"))
    stack = tuple(CallSite(path, 1, "function") for path in reversed(outermost_first))
    assert call_sites.application_sites(stack) == stack[-kept:]


@pytest.mark.slow
def test_only_the_endpoints_that_share_a_bug_share_a_finding(errors):
    assert errors["through_service"]["cause"] == errors["through_service_after_check"]["cause"]
    assert len({finding["cause"] for finding in errors.values()}) == len(errors) - 1


@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("route", "advice"),
    [
        ("through_setter", "add `.select_for_update()` after `Reader.objects`"),
        ("through_service", "add `.select_for_update()` after `Reader.objects`"),
        ("locks_late", "taken only after the read"),
        ("unlocks_early", "released before the write"),
        ("locks_nothing", "holds only the rows that exist"),
        ("locks_nothing_late", "holds only the rows that exist"),
    ],
)
def test_the_advice_names_no_lock_or_transaction_that_is_there(errors, route, advice):
    assert advice in errors[route]["help"]
    assert ("@transaction.atomic" in errors[route]["help"]) == (route in ("through_setter", "unlocks_early"))


@pytest.mark.slow
def test_a_short_timeline_has_only_the_steps_that_matter(project):
    outcome = project("django_places").run("-k", "after_check or issues_card", "--fencepost-pairs=0")
    race, crash, *_ = outcome.summary.split("\n\n")
    steps = re.compile(r"SELECT|UPDATE|INSERT|COMMIT|dies|\bresponds")
    assert steps.findall(race) == ["SELECT", "SELECT", "UPDATE", "UPDATE"]
    assert steps.findall(crash) == ["UPDATE", "dies", "responds"]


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
