"""The reproducer of a worker's finding shows the bug without Fencepost, and leaves real data alone."""

import os
import subprocess
import sys

import pytest

from fencepost.results import Reproduction
from fencepost.runner import Check
from fencepost.workers.symptoms import DuplicatedJob, MissingJob
from tests.workers.check_files import (
    IGNORE_SIGTERM,
    LEASING_WORKER,
    MARKING_WORKER,
    PEEKING_WORKER,
    POPPING_WORKER,
    REDIS_QUEUE,
    SQLITE_QUEUE,
    marking_worker,
    runner_for,
)

KILL_AFTER_JOB = Check("killed", "did a #1")


def finding_of(directory, source, check):
    with runner_for(directory, source) as runner:
        return runner.run(check).finding


def run_script(directory, finding, *arguments, **variables):
    """Run the reproducer as a user would, where Fencepost cannot be imported."""
    directory = directory / "elsewhere"
    directory.mkdir(exist_ok=True)
    (directory / "script.py").write_text("\n".join(finding.script))
    (directory / "fencepost.py").write_text("raise ImportError")
    environment = os.environ | {"PYTHONPATH": ".", "TMPDIR": str(directory)} | variables
    command = [sys.executable, "script.py", *arguments]
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)  # noqa: S603


def test_a_reproducer_needs_no_fencepost_and_ignores_the_database_in_the_environment(tmp_path):
    path = "__import__('os').environ.get('DATABASE_URL', 'queue.db').removeprefix('sqlite:///')"
    finding = finding_of(tmp_path, SQLITE_QUEUE.replace('"queue.db"', path) + PEEKING_WORKER, KILL_AFTER_JOB)
    assert (finding.reproduction, finding.reproduction_detail) == (Reproduction.CONFIRMED, "")

    process = run_script(tmp_path, finding, DATABASE_URL=f"sqlite:///{tmp_path}/real.db")
    assert process.stdout.splitlines()[1:] == ["completions: {'a': 2, 'b': 1}", "expected: at most 1 for each job"]
    assert not (tmp_path / "real.db").exists()


def test_a_reproducer_uses_only_an_empty_database_that_is_given_to_it(other_redis, tmp_path):
    finding = finding_of(tmp_path, REDIS_QUEUE + POPPING_WORKER, Check("killed", "the start of job a #1"))
    assert finding.reproduction is Reproduction.CONFIRMED

    other_redis.admin.execute("RPUSH", "jobs", "real")
    url = f"redis://127.0.0.1:{other_redis.url.port}/0"
    assert run_script(tmp_path, finding, REDIS_URL=url).stderr.startswith("usage: ")
    assert run_script(tmp_path, finding, url).stderr == "this database has keys; give the URL of an empty one\n"
    assert other_redis.admin.execute("LRANGE", "jobs", 0, -1) == [b"real"]


def test_the_guard_is_active_while_a_reproducer_is_confirmed(other_redis, tmp_path):
    only_in_reproducer = (
        "if did.__module__ == 'sitecustomize':\n"
        f"    __import__('redis').Redis('127.0.0.1', {other_redis.url.port}).set('touched', 1)\n"
    )
    finding = finding_of(tmp_path, SQLITE_QUEUE + PEEKING_WORKER + only_in_reproducer, KILL_AFTER_JOB)
    assert finding.reproduction is Reproduction.NOT_SHOWN
    assert "refused a connection to Redis" in finding.reproduction_detail
    assert other_redis.admin.execute("DBSIZE") == 0


def test_a_reproducer_that_needs_the_clock_of_the_database_does_not_show_the_bug(tmp_path):
    finding = finding_of(tmp_path, SQLITE_QUEUE + LEASING_WORKER, KILL_AFTER_JOB)
    assert finding.reproduction is Reproduction.NOT_SHOWN
    assert finding.reproduction_detail == (
        """it printed "completions: {'a': 1, 'b': 1}"; unlike the check, it does not advance the database's clock"""
    )


@pytest.mark.parametrize(
    ("worker", "check"),
    [
        pytest.param(LEASING_WORKER, Check("stopped", "the start of job a #1"), id="delayed"),
        pytest.param(marking_worker(IGNORE_SIGTERM), Check("stopped", "did a #1"), id="slow shutdown"),
        pytest.param(marking_worker("open('only one worker', 'x')"), Check("together", "1"), id="crash"),
    ],
)
def test_a_reproducer_is_confirmed(worker, check, tmp_path):
    finding = finding_of(tmp_path, SQLITE_QUEUE + worker, check)
    assert (finding.reproduction, finding.reproduction_detail) == (Reproduction.CONFIRMED, "")


def test_only_the_first_of_similar_reproducers_is_run(tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + PEEKING_WORKER) as runner:
        runner.run(KILL_AFTER_JOB)
        finding = runner.run(Check("killed", "did b #1")).finding
    assert finding.reproduction is Reproduction.NOT_RUN
    assert finding.reproduction_detail == "the similar reproducer of killed[did a #1] was run instead"


def test_the_reproducer_of_a_leftover_is_not_run(tmp_path):
    finding = finding_of(tmp_path, SQLITE_QUEUE + MARKING_WORKER, KILL_AFTER_JOB)
    assert finding.reproduction is Reproduction.NOT_RUN
    assert finding.reproduction_detail == "it leaves the data in the storage, but does not inspect it"


@pytest.mark.parametrize(
    ("symptom", "completions", "is_shown"),
    [
        (MissingJob("a", max_missing=1), {"a": 0, "b": 1}, True),
        (MissingJob("a", max_missing=1), {"a": 1, "b": 0}, False),
        (MissingJob("a", max_missing=1), {"a": 0, "b": 0}, False),  # the workers did not work at all
        (MissingJob(None, max_missing=1), {"a": 1, "b": 0}, True),
        (MissingJob(None, max_missing=1), {"a": 1, "b": 1}, False),
        (DuplicatedJob("a"), {"a": 1, "b": 2}, False),
        (DuplicatedJob(None), {"a": 1, "b": 2}, True),
    ],
)
def test_only_the_outcome_of_the_finding_confirms_a_reproducer(symptom, completions, is_shown):
    assert symptom.is_shown_by(completions) is is_shown
