"""The harness finds the mutants that ignore a ``should`` clause of its own, and only in tests that are marked so."""

import subprocess
import sys

import pytest

from chaos.targets import PROJECT_ROOT
from tests.mutation.corpus import find_implementation

pytestmark = pytest.mark.slow


def exit_status(exercise, name, directory, *selection):
    option = f"--{exercise}={find_implementation(exercise, name).write_to(directory)}"
    command = [sys.executable, "-m", "pytest", "-n0", "-x", "stateful_tests", option, f"--results={directory}"]
    return subprocess.run([*command, *selection], cwd=PROJECT_ROOT, check=False).returncode  # noqa: S603


@pytest.mark.parametrize(
    ("name", "test"),
    [
        ("the lease is validated after BEGIN", "before_the_database_is_locked"),
        ("a hook that is falsy is not called", "any_callable_can_be_a_hook"),
        ("an interrupt leaves the transaction open", "whichever_statement_fails"),
        ("run_file closes no connection on an interrupt", "whatever_send_raises"),
    ],
)
def test_a_marked_test_finds_the_mutant(tmp_path, name, test):
    assert exit_status("worker", name, tmp_path, "-m", "should", "-k", test) == pytest.ExitCode.TESTS_FAILED


@pytest.mark.parametrize(
    ("exercise", "name", "tests"),
    [
        ("worker", "the rows of what was opened are dictionaries", "test_worker_files"),
        ("worker", "a path object is rejected", "test_worker_files or test_worker_runs"),
        ("client", "the journal is a WAL", "meets_a_lock and client"),
        ("client", "a line of 65 bytes is accepted", "every_typo"),
    ],
)
def test_the_other_tests_accept_what_the_exercise_allows(tmp_path, exercise, name, tests):
    assert exit_status(exercise, name, tmp_path, "-m", "not should", "-k", tests) == pytest.ExitCode.OK
