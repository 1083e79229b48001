"""The children of a stopped worker die with its main process."""

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.workers.check_files import runner_for

pytestmark = [pytest.mark.slow, pytest.mark.essential]

SPOOL = """
import os, pathlib, signal, time
from fencepost import did

def put(job):
    pathlib.Path(job + ".new").touch()

def worker():
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(True))
    while not stop:
        for path in sorted(pathlib.Path().glob("*.new"))[:1]:
            taken = path.rename(path.with_suffix(".taken"))
            if (child := os.fork()) == 0:
                did(path.stem)
                taken.unlink()
                os._exit(0)
            while {keeps_waiting} and os.waitpid(child, os.WNOHANG) == (0, 0):
                time.sleep(0.5)
        time.sleep(0.05)
"""
STOP_DURING_JOB = Check("stopped", "the start of job b #1")


def test_the_job_of_a_child_is_lost_if_its_parent_does_not_wait(tmp_path):
    with runner_for(tmp_path, SPOOL.format(keeps_waiting="not stop")) as runner:
        result = runner.run(STOP_DURING_JOB)
    diagnostic = result.finding.diagnostic
    assert diagnostic.message == "job 'b' is lost if the worker receives SIGTERM while running the job"
    assert "its child processes are killed" in [entry.text for entry in diagnostic.timeline]
    assert diagnostic.help.startswith("on SIGTERM, wait for the child processes")
    assert result.finding.reproduction is not Reproduction.NOT_SHOWN


def test_a_worker_that_waits_for_its_child_passes(tmp_path):
    with runner_for(tmp_path, SPOOL.format(keeps_waiting="True")) as runner:
        assert runner.run(STOP_DURING_JOB).status is Status.PASSED
