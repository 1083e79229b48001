"""``manage.py test --testrunner fencepost.django.Runner``."""

import shlex
from pathlib import Path

import pytest

from fencepost.web.plugin.django_runner.command import ManageCommand
from tests.web.plugin.django_runner import RUNNER, manage
from tests.web.repositories import commit_all

PASSING = "outcomes.Mixed.test_passes"


@pytest.fixture
def desk(project):
    return project("django_runner")


@pytest.mark.slow
def test_an_edit_to_a_model_is_followed_although_django_imports_it_first(desk):
    commit_all(desk.directory)
    desk.edit([("desk/models.py", "visits=0", "visits=1 - 1")])
    outcome = manage(desk, f"{RUNNER} --site north --fencepost-changed HEAD --fencepost-pairs 0")
    assert outcome.report["changed"]["reasons_for_all"] == []
    assert (outcome.exit_status, outcome.examined) == (0, {"function desk.models.Card.reset"})


@pytest.mark.slow
def test_a_failure_that_only_a_later_pass_has_is_quoted(desk):
    (desk.directory / ".gitignore").write_text("__pycache__\nhas_run\n")
    once = '__import__("os").mkdir("has_run")\n        Card.objects.get().reset()'
    desk.edit([("desk/tests.py", "Card.objects.get().reset()", once)])
    commit_all(desk.directory)
    desk.edit([("desk/models.py", "visits=0", "visits=1 - 1")])
    outcome = manage(desk, f"{RUNNER} desk.tests.Visits --site north --fencepost-changed HEAD --fencepost-pairs 0")
    assert outcome.exit_status == 2
    assert "test_visit has failed with FileExistsError" in outcome.report["errors"][0]


@pytest.mark.slow
def test_a_race_goes_from_red_to_green_within_all_that_the_runner_sets_up(desk):
    options = f"{RUNNER} --site north --parallel 2"
    found = manage(desk, f"{options} --fencepost-pairs 0")
    assert found.exit_status == 1
    assert found.examined == {"POST /pay", "POST /visit", "function desk.models.Card.reset"}
    assert found.examined == set(found.report["endpoints"])
    assert set(found.symptoms()) == {"POST /pay"}
    assert "no_card_is_overdrawn" in found.summary
    assert f"reproduce: python manage.py test desk.tests.Payments.test_pay {options}\n" in found.summary

    accepted = desk.directory / "known.toml"
    assert manage(desk, f"desk.tests.Payments.test_pay {options} --fencepost-accept").exit_status == 0
    assert manage(desk, f"{options} --exclude-tag money --fencepost-accept").exit_status == 0
    assert "desk/tests.py::Payments::test_pay" in accepted.read_text()

    desk.keep_regression_tests(found)
    red = manage(desk, f"{options} -k test_regression_ --no-fencepost")
    assert red.exit_status == 1
    assert "check raised AssertionError" in red.output
    assert f"run python manage.py test desk.tests.Payments.test_pay {options}" in red.output

    desk.edit([("desk/views.py", ".all()", ".filter(balance__gte=10)")])
    green = manage(desk, f"{options} --shuffle --fencepost-accept")
    assert green.exit_status == 0
    assert "Ran 3 tests" in green.output
    assert "\n4 passed in" in green.output
    assert "test_pay" not in accepted.read_text()


@pytest.mark.slow
def test_the_tests_keep_their_outcomes(desk):
    outcome = manage(desk, f"outcomes no_such_module {RUNNER} --no-fencepost", PYTEST_ADDOPTS="--no-such-option")
    assert "FAILED (failures=1, errors=2, skipped=1, expected failures=1)" in outcome.output
    assert "2 failed, 3 passed, 1 skipped, 1 xfailed, 1 error" in outcome.output
    assert outcome.exit_status == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("runner", "arguments", "status", "text"),
    [
        ("runners.Isolating", f"{RUNNER} outcomes.Mixed --failfast", 1, "the run stopped early"),
        ("runners.Isolating", f"{RUNNER} outcomes.Interrupted", 2, "the run stopped early"),
        ("runners.Isolating", f"{RUNNER} outcomes.BrokenLate", 1, "ERROR: tearDownClass"),
        ("runners.Isolating", f"{RUNNER} --fencepost-budget 0", 4, "must be at least 1"),
        ("runners.Isolating", f"{RUNNER} -k no_such_test", 5, "no test has run\n"),
        ("runners.OwnLoop", f"{RUNNER} {PASSING}", 2, "its suites must call unittest.TestSuite.run()"),
        ("runners.Unrelated", RUNNER, 4, "not a subclass of DiscoverRunner"),
        ("runners.Extending", f"{RUNNER} {PASSING}", 2, "no test made a request"),
        ("fencepost.django.Runner", PASSING, 2, "no test made a request"),
    ],
)
def test_exit_statuses(desk, runner, arguments, status, text):
    outcome = manage(desk, arguments, TEST_RUNNER=runner)
    assert text in outcome.output
    assert outcome.exit_status == status


@pytest.mark.slow
def test_a_regression_test_fails_if_django_cannot_run_its_original(desk):
    test = "@pytest.mark.fencepost_replay({!r})\ndef test_{}(fencepost_replay): pass\n"
    tests = test.format("desk/tests.py::Payments::test_old", "a") + test.format("desk/views.py::visit", "b")
    (desk.directory / "test_kept.py").write_text(f"import pytest\n{tests}")
    outcome = manage(desk, f"test_kept {RUNNER} --no-fencepost")
    assert "there is no test desk/tests.py::Payments::test_old" in outcome.output
    assert "desk/views.py::visit is not a method of a TestCase" in outcome.output
    assert outcome.exit_status == 1


@pytest.mark.parametrize(
    ("argv", "test", "expected"),
    [
        ("manage.py test --tag shop --site x shop", "plain", "manage.py test a.B.c --tag shop --site x"),
        ("manage.py test --keepdb shop --shuffle", "plain", "manage.py test a.B.c --keepdb --shuffle"),
        ("manage.py test --fencepost-setting KEY=secret shop", "generated", "manage.py test shop"),
        ("/lib/django/__main__.py test shop --settings=s", "plain", "-m django test a.B.c --settings=s"),
        ("runtests.py", "plain", f"manage.py test a.B.c {RUNNER}"),
    ],
)
def test_the_rerun_command_keeps_the_options_of_the_project(argv, test, expected):
    command = ManageCommand(argv.split(), ["shop"], {}, {"plain": "a.B.c"})
    assert shlex.join(command.for_tests([test], Path(), [])) == f"python {expected}"
