"""pytest takes the value of a plugin's option for a path of tests while it looks for its configuration."""

import pytest

pytestmark = pytest.mark.slow


@pytest.fixture
def kitchen(project):
    kitchen = project("flask_kitchen")
    (kitchen.directory / "pytest.ini").write_text("[pytest]\naddopts = --fencepost --collect-only\n")
    (kitchen.directory / "inside").mkdir()
    kitchen.directory.with_name("outside").mkdir()
    return kitchen


def test_a_value_that_has_hidden_the_configuration_is_refused_with_the_spelling_that_works(kitchen):
    process = kitchen.run_plain("--fencepost-results", "../outside")
    assert process.returncode == pytest.ExitCode.USAGE_ERROR
    assert "write --fencepost-results=../outside" in process.stdout


@pytest.mark.parametrize("arguments", ["--fencepost-results inside", "test_kitchen.py --fencepost-results ../outside"])
def test_a_value_that_has_done_no_harm_is_accepted(kitchen, arguments):
    assert kitchen.run_plain(*arguments.split()).returncode == pytest.ExitCode.OK
