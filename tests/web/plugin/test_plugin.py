"""What only a real run of pytest shows. ``reporting/`` has the details."""

import subprocess
import sys

import pytest

from fencepost.web.service.backlog import NOT_REACHED
from tests.web.conftest import Project


@pytest.fixture
def counter(project):
    return project("flask_counter")


def plain_pytest(counter, *arguments):
    command = [sys.executable, "-m", "pytest", *arguments]
    return subprocess.run(command, cwd=counter.directory, capture_output=True, text=True, check=False)  # noqa: S603


def test_an_accepted_finding_passes_until_it_gets_worse(counter):
    accepted = counter.directory / "ci" / "accepted.toml"
    assert counter.run("-k", "counting", "--fencepost-accept").exit_status == 0
    accepted.write_text(accepted.read_text().replace("lost-update", "half-done"))

    outcome = counter.run("-k", "counting", "--color=yes", "--fencepost-setting", "ATOMIC_REQUESTS=true")
    assert outcome.exit_status == 1
    assert "only half-done is accepted here, and lost-update is worse" in outcome.output
    assert "--fencepost --fencepost-setting=ATOMIC_REQUESTS=True test_counter.py::test_counting" in outcome.output
    assert "the setting ATOMIC_REQUESTS is Django's, and has no effect on SQLAlchemy" in outcome.report["caveats"][0]
    last_line = outcome.output.splitlines()[-1]
    assert last_line.startswith("\x1b[31m=")
    assert "1 fencepost finding" in last_line


@pytest.mark.slow
def test_the_tests_outlive_the_service(counter):
    outcome = counter.run("-k", "killing or counting")
    assert "2 passed, 2 deselected, fencepost inconclusive" in outcome.output
    assert "error: the process that examines requests has died" in outcome.output
    assert outcome.exit_status == 2


@pytest.mark.slow
@pytest.mark.essential
def test_ctrl_c_gives_an_incomplete_report_and_accepts_nothing(counter):
    outcome = counter.run("-k", "counting or ctrl_c", "--fencepost-accept")
    assert "error: the run stopped early, so this report is incomplete" in outcome.output
    assert (outcome.exit_status, outcome.report["complete"]) == (pytest.ExitCode.INTERRUPTED, False)
    assert not (counter.directory / "ci").exists()


@pytest.mark.slow
def test_endpoints_are_selected_and_a_log_has_each_headline_once(project):
    patterns = ["--fencepost-only=POST */buy", "--fencepost-only=/typo", "-o", "fencepost_exclude=/right/*"]
    outcome = project("django_shop").run(*patterns)
    assert list(outcome.report["endpoints"]) == ["POST /wrong/buy"]
    assert "excluded: 12 endpoints: POST /right/buy, " in outcome.output
    assert outcome.report["errors"] == ["--fencepost-only /typo matches no endpoint that the tests write through"]
    assert outcome.output.count("POST /wrong/buy is sent twice at once") == 1


@pytest.mark.slow
def test_pytest_does_not_wait_for_a_replay_that_hangs_once_the_time_has_run_out(counter):
    counter.edit(
        [("counter.py", "    with Session", "    while os.getpid() != TESTS:\n        pass\n    with Session")]
    )
    counter.edit([("counter.py", "import flask\n", "import os\nimport flask\nTESTS = os.getpid()\n")])
    outcome = counter.run("-k", "counting", "--fencepost-max-time=1")
    assert outcome.report["errors"] == ["nothing was examined: the time has run out; raise --fencepost-max-time"]
    assert outcome.report["not_examined"] == {NOT_REACHED: ["POST /count"]}


@pytest.mark.slow
def test_the_status_of_pytest_comes_first(counter):
    outcome = counter.run("-k", "no_such_test")
    assert "error: nothing was examined: no test has run" in outcome.output
    assert outcome.exit_status == pytest.ExitCode.NO_TESTS_COLLECTED


@pytest.mark.slow
def test_a_stock_django_project_is_told_how_to_set_up_pytest(tmp_path):
    (tmp_path / "manage.py").write_text("os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'mysite.settings')")
    (tmp_path / "polls").mkdir()
    (tmp_path / "polls" / "tests.py").touch()
    (error,) = Project(tmp_path).run("-p", "no:django").report["errors"]
    assert error == (
        "nothing was examined: no test has run; for a Django project,"
        " run python manage.py test --testrunner fencepost.django.Runner"
    )
    (with_pytest_django,) = Project(tmp_path).run().report["errors"]
    assert with_pytest_django == (
        f"{error}, or set"
        " `DJANGO_SETTINGS_MODULE = mysite.settings` and `python_files = tests.py test_*.py`"
        " in the section [pytest] of a new pytest.ini"
    )


@pytest.mark.slow
def test_a_malformed_file_stops_the_run_before_any_test(counter):
    (counter.directory / "accepted.toml").write_text("[[finding]")
    outcome = counter.run("-o", "fencepost_accepted=accepted.toml", "--fencepost-accept")
    assert outcome.output.startswith("ERROR: accepted.toml is malformed")
    assert outcome.exit_status == pytest.ExitCode.USAGE_ERROR


@pytest.mark.slow
def test_without_the_flag_nothing_is_imported_and_other_options_belong_in_addopts(counter):
    assert plain_pytest(counter, "-k", "imported").returncode == 0
    process = plain_pytest(counter, "--fencepost-accept")
    assert "--fencepost-accept has no effect without --fencepost" in process.stderr
    assert process.returncode == pytest.ExitCode.USAGE_ERROR


@pytest.mark.slow
def test_listing_the_fixtures_examines_nothing_and_keeps_the_reports(counter):
    outcome = counter.run("--fixtures")
    assert (outcome.exit_status, outcome.report) == (0, {})


@pytest.mark.slow
def test_an_invalid_server_stops_the_run_before_any_test(counter, monkeypatch):
    monkeypatch.setenv("FENCEPOST_DATABASE", "nonsense")
    process = plain_pytest(counter, "--fencepost", "-k", "counting")
    assert "FENCEPOST_DATABASE" in process.stderr
    assert process.returncode == pytest.ExitCode.USAGE_ERROR
