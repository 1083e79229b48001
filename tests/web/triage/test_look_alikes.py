"""The rules for refusals, deletions and late writes, from the tests of a project to its report."""

import shutil

import pytest

from tests.web.conftest import PROJECTS, Project

ENTRY_OF_RELEASE_0_11 = """\
[[finding]]
place = "choir/views.py::enter"
subject = "choir_card"
hazard = "race"
symptom = "lost-update"
affects = ["choir_card.visits"]
endpoints = ["POST /enter"]
test = "test_choir.py::test_enter"
functions = ["choir/views.py::check_in", "choir/views.py::use_visit"]
fingerprints = ["0bd0b47c23", "1bd9012943", "42545b1e91", "7edb547b8b"]
reason = "visits are cheap"
"""


@pytest.fixture(scope="module")
def findings(tmp_path_factory):
    directory = shutil.copytree(PROJECTS / "django_look_alikes", tmp_path_factory.mktemp("choir") / "project")
    return {" and ".join(each["endpoints"]): each for each in Project(directory).run().report["findings"]}


@pytest.mark.slow
def test_only_a_failed_upsert_and_a_late_save_are_errors(findings):
    assert {name: (each["symptom"], each["harmful"]) for name, each in findings.items()} == {
        "POST /join": ("server-error", True),
        "POST /enter": ("lost-update", True),
        "POST /fetch": ("not-serializable", False),
        "POST /discard/<title>": ("accepted-twice", False),
        "POST /discard/<title> and POST /rename/<title>": ("accepted-twice", False),
    }


@pytest.mark.slow
def test_a_headline_claims_only_what_has_happened(findings):
    assert "both change choir_song," in findings["POST /discard/<title> and POST /rename/<title>"]["message"]
    assert findings["POST /fetch"]["message"].endswith("the answers are not those of a run without the race")


@pytest.mark.slow
def test_a_save_after_its_lock_is_blamed_on_the_function_that_joins_them(findings):
    finding = findings["POST /enter"]
    assert finding["location"]["function"] == "check_in"
    assert finding["help"].startswith("the lock is released before the write")


@pytest.mark.slow
def test_a_late_save_stays_accepted_at_its_former_place_whichever_test_shows_it(project):
    choir = project("django_look_alikes")
    (choir.directory / "fencepost-accepted.toml").write_text(ENTRY_OF_RELEASE_0_11)
    choir.edit([("test_choir.py", "def test_enter(", "def test_enter():\n    pass\n\n\ndef test_another(")])
    outcome = choir.run("-k", "another")
    assert [(each["location"]["function"], each["accepted"]) for each in outcome.report["findings"]] == [
        ("check_in", True)
    ]
