"""Checking a worker leaves no process behind, and changes no other server."""

import os
import signal
import subprocess
import sys

import psutil
import pytest

from tests.gate.workers.check_files import (
    IGNORE_SIGTERM,
    POPPING_WORKER,
    REDIS_QUEUE,
    SQLITE_QUEUE,
    marking_worker,
    run_fencepost,
    write_check_file,
)

pytestmark = pytest.mark.essential


@pytest.mark.slow
def test_a_worker_cannot_connect_to_another_redis(other_redis, tmp_path):
    other_redis.admin.execute("RPUSH", "jobs", "real")
    worker = POPPING_WORKER.replace("connect()", f"redis.Redis('127.0.0.1', {other_redis.url.port})")
    outcome = run_fencepost(tmp_path, REDIS_QUEUE + worker, "gate", "mine.py")
    assert "refused a connection to Redis" in outcome.output
    assert other_redis.admin.execute("LLEN", "jobs") == 1


@pytest.mark.slow
def test_a_worker_without_the_password_of_its_redis_is_told_the_remedy(tmp_path):
    port = "__import__('urllib.parse').parse.urlsplit(os.environ['REDIS_URL']).port"
    worker = f"def worker(): redis.Redis('127.0.0.1', {port}, retry=None).lpop('jobs')\n"
    outcome = run_fencepost(tmp_path, REDIS_QUEUE + worker, "gate", "mine.py")
    assert outcome.status == 2
    assert "did not send the password" in outcome.output


@pytest.mark.slow
def test_a_redis_that_the_user_provides_is_left_empty(other_redis, tmp_path):
    worker = POPPING_WORKER.replace("did(job[1])", "did(job[1]); queue.incr('done')")
    url = f"redis://127.0.0.1:{other_redis.url.port}"
    outcome = run_fencepost(tmp_path, REDIS_QUEUE + worker, "gate", "mine.py::together[1]", "--database", url)
    assert outcome.status == 0, outcome.output
    assert other_redis.admin.execute("INFO", "keyspace") == b"# Keyspace\r\n"


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_no_worker_outlives_the_gate(number, tmp_path):
    started = tmp_path / "started"
    os.mkfifo(started)
    write_check_file(tmp_path, SQLITE_QUEUE + marking_worker(IGNORE_SIGTERM, f"open({str(started)!r}, 'w').close()"))
    gate = psutil.Popen([sys.executable, "-m", "fencepost", "gate", "mine.py"], cwd=tmp_path, stdout=subprocess.DEVNULL)
    started.read_text()  # blocks until a worker opens the FIFO
    descendants = gate.children(recursive=True)

    gate.send_signal(number)
    _gone, alive = psutil.wait_procs(descendants, timeout=30)
    gate.wait()
    assert len(descendants) >= 3  # the runner, the check, the worker
    assert not alive
