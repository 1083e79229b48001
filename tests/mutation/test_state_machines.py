"""The state machines in ``stateful_tests`` find a mutant of every operation, and shrink the calls that show it."""

import subprocess
import sys
import types
from pathlib import Path

import pytest
from hypothesis import seed
from hypothesis.stateful import run_state_machine_as_test

from stateful_tests.support import SETTINGS
from stateful_tests.test_client import ReceiverMachine
from stateful_tests.test_worker import LeaseQueueMachine
from tests.mutation.corpus import find_implementation

MACHINES = {"worker": LeaseQueueMachine, "client": ReceiverMachine}


def failure_report(exercise, mutant_name):
    """Run the exercise's state machine against a mutant, with a fixed seed. Return what Hypothesis reports."""
    module = types.ModuleType(exercise)
    exec(find_implementation(exercise, mutant_name).source, vars(module))  # noqa: S102 - our own test data
    machine = type("Mutated", (MACHINES[exercise],), {exercise: module})
    with pytest.raises(AssertionError) as failure:
        run_state_machine_as_test(seed(0)(machine), settings=SETTINGS)
    return "\n".join([str(failure.value), *failure.value.__notes__])


def calls_in(report):
    """Return the rules of the shrunk example, without the invariants, which take no arguments."""
    return [line for line in report.splitlines() if "state." in line and not line.endswith("()")]


def test_a_late_finish_is_found_shrunk_and_reproducible():
    report = failure_report("worker", "a late finish is accepted while no one else claims")
    assert report.startswith("run_once()['status'] is 'done', expected 'stale'")
    assert calls_in(report)[1:] == [
        "state.run_once(elapsed_ms=0, jitter=0, lease_ms=1, owner='v', response=True, send_ms=1)"
    ]
    assert "@reproduce_failure(" in report


@pytest.mark.slow
def test_a_wrong_total_is_found_and_shrunk():
    report = failure_report("client", "a total forgets what it was")
    assert report.startswith("rows.checkpoint[0].total is 0, expected 7")
    assert calls_in(report) == ["state.apply_event(delta=7, seq=0)", "state.apply_event(delta=0, seq=1)"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exercise", "mutant_name", "message"),
    [
        ("worker", "a new job has the token 1", "rows.jobs[0].token is 1, expected 0"),
        ("worker", "the ticket has the attempt before", "run_once() raises ValueError, expected {'id': 'a',"),
        ("worker", "a finish counts its delay against the lease", "finish() is False, expected 'done'"),
        ("worker", "the audit has the next token", "rows.redrives[0].token is 1, expected 0"),
        ("client", "the ACK has no LF", r"consume_line() is b'ACK 0', expected b'ACK 0\n'"),
        ("client", "RESUME names the next event", r"answers_to() is b'RESUME 0\n', expected b'RESUME -1\n'"),
    ],
)
def test_a_mutant_of_each_other_operation_is_found(exercise, mutant_name, message):
    assert message in failure_report(exercise, mutant_name)


@pytest.mark.slow
def test_the_option_worker_selects_another_implementation(tmp_path):
    path = tmp_path / "my_worker.py"
    path.write_text(find_implementation("worker", "a new job has the token 1").source)
    command = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_worker.py", "--worker", str(path)]
    command.append(f"--results={tmp_path}")
    process = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False)  # noqa: S603 - our own command
    assert process.returncode == 1
    assert "rows.jobs[0].token is 1, expected 0" in process.stdout
