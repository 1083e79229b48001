"""The reproducer of a worker's finding shows the bug without Fencepost, and leaves real data alone."""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys

import psutil
import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction, Status
from fencepost.gate.runner import Check
from fencepost.gate.workers.symptoms import DuplicatedJob, MissingJob
from tests.gate.workers.check_files import (
    PEEKING_WORKER,
    POPPING_WORKER,
    REDIS_QUEUE,
    SQLITE_QUEUE,
    run_fencepost,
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
    environment = os.environ | {"PYTHONPATH": ".", "TMPDIR": str(directory.parents[1])} | variables
    command = [sys.executable, "script.py", *arguments]
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)  # noqa: S603


@pytest.mark.slow
@pytest.mark.essential
def test_a_reproducer_needs_no_fencepost_and_ignores_the_database_in_the_environment(tmp_path):
    path = "__import__('os').environ.get('DATABASE_URL', 'queue.db').removeprefix('sqlite:///')"
    finding = finding_of(tmp_path, SQLITE_QUEUE.replace('"queue.db"', path) + PEEKING_WORKER, KILL_AFTER_JOB)
    assert (finding.reproduction, finding.reproduction_detail) == (Reproduction.CONFIRMED, "")

    process = run_script(tmp_path, finding, DATABASE_URL=f"sqlite:///{tmp_path}/real.db")
    assert process.stdout.splitlines()[1:3] == ["completions: {'a': 2, 'b': 1}", "expected: at most 1 for each job"]
    assert (process.returncode, process.stdout.splitlines()[-1]) == (1, "This run showed the bug.")
    assert not (tmp_path / "real.db").exists()


@pytest.mark.slow
def test_a_reproducer_runs_with_a_temporary_directory_that_is_too_long_for_a_socket(tmp_path):
    finding = finding_of(tmp_path, SQLITE_QUEUE + PEEKING_WORKER, KILL_AFTER_JOB)
    (tmp_path / ("x" * 100)).mkdir()
    first, *_, last = run_script(tmp_path, finding, TMPDIR=str(tmp_path / ("x" * 100))).stdout.splitlines()
    assert last == "This run showed the bug."
    shutil.rmtree(re.search(r"/tmp/reproducer-\w+", first)[0])  # noqa: S108 - it has just been created


@pytest.mark.slow
@pytest.mark.essential
def test_a_reproducer_uses_only_an_empty_database_that_is_given_to_it(other_redis, tmp_path):
    finding = finding_of(tmp_path, REDIS_QUEUE + POPPING_WORKER, Check("killed", "the start of job a #1"))
    url = f"redis://127.0.0.1:{other_redis.url.port}/0"
    assert run_script(tmp_path, finding, url).stdout.splitlines()[1] == "completions: {'a': 0, 'b': 1}"

    other_redis.admin.execute("RPUSH", "jobs", "real")
    assert run_script(tmp_path, finding, REDIS_URL=url).stderr.startswith("usage: ")
    assert run_script(tmp_path, finding, url).stderr == "this database has keys; give the URL of an empty one\n"
    assert other_redis.admin.execute("LRANGE", "jobs", 0, -1) == [b"real"]


@pytest.mark.slow
@pytest.mark.essential
def test_the_guard_is_active_while_a_reproducer_is_confirmed(other_redis, tmp_path):
    only_in_reproducer = (
        "if 'embedded' in did.__module__:\n"
        f"    __import__('redis').Redis('127.0.0.1', {other_redis.url.port}).set('touched', 1)\n"
    )
    finding = finding_of(tmp_path, SQLITE_QUEUE + PEEKING_WORKER + only_in_reproducer, KILL_AFTER_JOB)
    assert finding.reproduction is Reproduction.NOT_SHOWN
    assert "refused a connection to Redis" in finding.reproduction_detail
    assert other_redis.admin.execute("DBSIZE") == 0


@pytest.mark.slow
def test_only_the_first_of_similar_reproducers_is_run(tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + PEEKING_WORKER) as runner:
        runner.run(KILL_AFTER_JOB)
        finding = runner.run(Check("killed", "did b #1")).finding
    assert finding.reproduction is Reproduction.NOT_RUN
    assert finding.reproduction_detail == "the similar reproducer of killed[did a #1] was run instead"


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


@pytest.mark.slow
def test_a_reproducer_that_did_not_show_the_bug_is_not_hidden_by_a_similar_one(tmp_path):
    only_in_reproducer = "if 'embedded' in did.__module__:\n    put = lambda job: sys.exit('no queue')\n"
    with runner_for(tmp_path, SQLITE_QUEUE + PEEKING_WORKER + only_in_reproducer) as runner:
        first = runner.run(KILL_AFTER_JOB).finding
        second = runner.run(Check("killed", "did b #1")).finding
    assert (first.reproduction, second.reproduction) == (Reproduction.NOT_SHOWN, Reproduction.NOT_SHOWN)
    assert second.reproduction_detail == (
        f"that run used the similar reproducer of killed[did a #1] in place of this one; {first.reproduction_detail}"
    )


@pytest.mark.slow
@pytest.mark.parametrize("failure", ["1 / 0", "__import__('os')._exit(1)"], ids=["exception", "exit"])
def test_a_finding_is_kept_if_its_reproducer_cannot_be_written(failure, tmp_path):
    break_writer = (
        "if suite := sys.modules.get('fencepost.gate.runner.worker_suite'):\n"
        f"    suite.standalone = lambda lines: {failure}\n"
    )
    with runner_for(tmp_path, SQLITE_QUEUE + PEEKING_WORKER + break_writer) as runner:
        result = runner.run(KILL_AFTER_JOB)
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_DUPLICATED)
    assert (result.reproducer, result.finding.reproduction) == ([], Reproduction.NOT_RUN)
    assert result.finding.reproduction_detail.startswith("it could not be written: ")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_no_worker_outlives_a_reproducer(number, tmp_path):
    script = """
import signal
from fencepost.program.worker_script import scratch_deployment

if __name__ == "__main__":
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the tests may run under nohup
    with scratch_deployment(__file__, "mine.py", "", settle_s=60, command=["sleep", "60"]) as deployment:
        print(deployment.start_worker().pid, flush=True)
        deployment.settle()
"""
    (tmp_path / "script.py").write_text(script)
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    with psutil.Popen([sys.executable, tmp_path / "script.py"], env=environment, stdout=subprocess.PIPE) as process:
        process.stdout.readline()  # the directory of the logs
        worker = psutil.Process(int(process.stdout.readline()))
        process.send_signal(number)
        assert process.wait() == 128 + number
    _gone, alive = psutil.wait_procs([worker], timeout=30)
    assert not alive


@pytest.mark.slow
def test_a_connection_that_only_the_reproducer_opens_is_refused(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = server.getsockname()
        only_in_reproducer = (
            f"if 'embedded' in did.__module__:\n    __import__('socket').create_connection({address}).close()\n"
        )
        source = SQLITE_QUEUE + PEEKING_WORKER + only_in_reproducer
        outcome = run_fencepost(tmp_path, source, "gate", f"mine.py::{KILL_AFTER_JOB.name}", "-n", "1")
    assert f"the sandbox stops code that connects to 127.0.0.1:{address[1]}" in " ".join(outcome.output.split())
