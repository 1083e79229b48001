"""What is learned about the retries of a job that raises. The bugs are the programs ``retries_*`` of the corpus."""

import sys

import pytest

from fencepost.gate.runner import Check
from fencepost.gate.runner.worker_suite import JOBS_STILL_RETRIED
from fencepost.gate.workers.failing import Fate
from fencepost.gate.workers.retries import MAX_ATTEMPTS, Retries
from tests.cli.helpers import run
from tests.corpus import source_of
from tests.gate.techniques.support import assert_passed, replace_once
from tests.gate.workers.check_files import runner_for

pytestmark = pytest.mark.slow

CORRECT = source_of("workers/retries")
EVERY_ATTEMPT = Check("raised", "every attempt")
KILL = Check("killed", "a failed job")
PAUSE = Check("held_up", "a failed job")


def result_of(directory, source, check):
    with runner_for(directory, source) as runner:
        assert check in runner.checks
        return runner.run(check)


def test_a_worker_is_paused_once_its_read_no_longer_locks_out_the_others(tmp_path):
    with runner_for(tmp_path, CORRECT) as runner:
        pauses = [check.part for check in runner.checks if check.technique == "held_up" and "SELECT" in check.part]
    assert pauses == ["the answer to SELECT name FROM jobs #1"]


@pytest.mark.parametrize("attempts", [6, MAX_ATTEMPTS, MAX_ATTEMPTS + 1])
def test_a_dead_letter_is_no_lost_job_however_many_attempts_precede_it(tmp_path, attempts):
    source = replace_once(CORRECT, "attempts < 2", f"attempts < {attempts - 1}")
    source = replace_once(source, "due = :now + 30", "due = 0")
    with runner_for(tmp_path, source) as runner:
        assert runner.run(EVERY_ATTEMPT).stats[JOBS_STILL_RETRIED] == (attempts >= MAX_ATTEMPTS)
        assert_passed(runner.run(KILL))


@pytest.mark.parametrize(
    ("times", "fate"), [(1, Fate.RETRY), (MAX_ATTEMPTS - 1, Fate.NOTHING), (MAX_ATTEMPTS, Fate.NOTHING)]
)
def test_no_attempt_is_expected_beyond_those_that_were_seen(times, fate):
    retries = Retries(
        "a",
        MAX_ATTEMPTS,
        gives_up=False,
        backoffs_s=(0,),
        first_delay_s=0,
        given_up={},
        failpoints=(),
        starts=(),
        evidence=None,
    )
    assert retries.failing(times).fate is fate


def test_the_reproducer_of_a_stale_write_fails_if_the_job_runs_again(tmp_path):
    source = source_of("workers/retries_no_fence")
    program = "\n".join(result_of(tmp_path, source, PAUSE).reproducer)
    (tmp_path / "reproduce.py").write_text(program)
    shown = run(tmp_path, sys.executable, "reproduce.py", TMPDIR=str(tmp_path.parent))
    assert (shown.returncode, shown.stdout.splitlines()[-1]) == (1, "This run showed the bug.")

    (tmp_path / "reproduce.py").write_text(replace_once(program, "{retry} WHERE name = :job", "{retry} WHERE {FENCE}"))
    fixed = run(tmp_path, sys.executable, "reproduce.py", TMPDIR=str(tmp_path.parent))
    assert fixed.returncode == 2
    assert "completions: {'a': 1, 'b': 1}" in fixed.stdout
