"""Each technique finds the bug that it is for, and nothing in a correct worker."""

import re
from pathlib import Path

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Runner, Status
from tests.gate.workers.check_files import (
    IGNORE_SIGTERM,
    LEASING_WORKER,
    MARKING_WORKER,
    PEEKING_WORKER,
    POPPING_WORKER,
    REDIS_QUEUE,
    SQLITE_QUEUE,
    marking_worker,
    run_fencepost,
    runner_for,
)

pytestmark = pytest.mark.slow

SHIPPED_LOOP = Path(__file__).parents[3] / "examples" / "worker_loop.py"

ALL_BUT_ONE_ARE_LATE = """
    try:
        open("the first worker", "x")
    except FileExistsError:
        time.sleep(1)
"""
SPAWNING_WORKER = """
import multiprocessing, os

def send(job):
    os.mkdir("really sent")

EFFECTS = [send]
PROMISE = "exactly once"

def run_job(id, name):
    os.setsid()
    send(name)
    finish(connect(), id)

def worker():
    for row in connect().execute("SELECT id, name FROM jobs WHERE status = 'new'").fetchall():
        child = multiprocessing.get_context("spawn").Process(target=run_job, args=row)
        child.start()
        child.join()
"""

FORGETFUL_WORKER = """
def worker():
    queue = connect()
    mine = f"of {os.getpid()}"
    for key in queue.keys("of *"):
        if not psutil.pid_exists(int(key[3:])):
            queue.lmove(key, "jobs")
    while True:
        try:
            if job := queue.blmove("jobs", mine, timeout=1):
                did(job)
                queue.rpop(mine)
        except redis.ConnectionError:
            pass
"""

RETRYING_POSTGRES_WORKER = """
import asyncio, {driver}
from fencepost import did

PROMISE = "exactly once"

async def run_psycopg(sql):
    async with await psycopg.AsyncConnection.connect(autocommit=True) as con:
        cursor = await con.execute(sql)
        return await cursor.fetchone() if cursor.description else None

async def run_asyncpg(sql):
    con = await asyncpg.connect()
    return await con.fetchrow(sql)

async def make():
    await run_{driver}("CREATE TABLE jobs (name text)")

async def put(job):
    await run_{driver}(f"INSERT INTO jobs VALUES ('{{job}}')")

async def worker():  # after an error it runs the job again, although the first attempt has succeeded
    while job := await run_{driver}("SELECT name FROM jobs ORDER BY name"):
        for _ in range(2):
            did(job[0])
            try:
                await run_{driver}(f"DELETE FROM jobs WHERE name = '{{job[0]}}'")
                break
            except {driver}.{error}:
                pass
"""


@pytest.mark.parametrize(
    ("worker", "messages"),
    [
        pytest.param(
            MARKING_WORKER,
            {
                "killed[the answer to UPDATE jobs SET status #1]": "job 'a' is lost if the worker is killed",
                "stopped[the start of job b #1]": "job 'b' is lost if the worker receives SIGTERM while running",
            },
            id="no recovery",
        ),
        pytest.param(
            SPAWNING_WORKER,
            {"killed[did b #1]": "job 'b' runs twice if the worker is killed just after running the job"},
            id="spawned processes",
        ),
        pytest.param(
            marking_worker("open('only one worker', 'x')"),
            {"together[1]": "a worker crashes if 3 workers run concurrently"},
            id="only one can run",
        ),
        pytest.param(
            marking_worker(IGNORE_SIGTERM),
            {"stopped[did a #1]": "shutdown takes more than 10 s if the worker receives SIGTERM"},
            id="ignores SIGTERM",
        ),
        pytest.param(
            PEEKING_WORKER,
            {
                "killed[did a #1]": "job 'a' runs twice if the worker is killed",
                "limited[did a #1]": "job 'a' runs twice if the worker's time limit expires (SIGALRM)",
                "held_up[did a #1]": "job 'a' runs twice if the worker is paused for longer than its lease",
                "together[1]": " if 3 workers run concurrently",
            },
            id="no claim",
        ),
        pytest.param(
            PEEKING_WORKER.replace("    con = connect()", f"{ALL_BUT_ONE_ARE_LATE}    con = connect()"),
            {"together[1]": " if 3 workers run concurrently"},
            id="no claim, and late workers",
        ),
    ],
)
def test_a_faulty_worker_fails(worker, messages, tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + worker) as runner:
        checks = {check.name: check for check in runner.checks}
        for name, message in messages.items():
            result = runner.run(checks[name])
            assert result.status is Status.FAILED, (name, result)
            assert message in result.message, name
            assert result.message == result.finding.diagnostic.message
            assert Path(result.finding.diagnostic.location.path).name == "mine.py"


def test_a_popped_job_is_lost_with_the_result_of_the_command(tmp_path):
    with runner_for(tmp_path, REDIS_QUEUE + POPPING_WORKER) as runner:
        check = next(check for check in runner.checks if check.technique == "unanswered")
        assert (
            runner.run(check).message == "job 'a' is lost if the connection breaks before the response to BLPOP arrives"
        )


def test_a_job_that_a_running_worker_has_forgotten_is_delayed(tmp_path):
    check = "mine.py::unanswered[BLMOVE jobs of LEFT #1]"
    outcome = run_fencepost(tmp_path, REDIS_QUEUE + FORGETFUL_WORKER, "gate", check)
    assert "job 'a' is stuck until the worker exits if the connection breaks" in outcome.output


@pytest.mark.parametrize(("driver", "error"), [("psycopg", "OperationalError"), ("asyncpg", "PostgresConnectionError")])
def test_a_lost_result_raises_the_error_of_the_driver(driver, error, tmp_path):
    with runner_for(tmp_path, RETRYING_POSTGRES_WORKER.format(driver=driver, error=error)) as runner:
        checks = [check for check in runner.checks if check.technique == "unanswered"]
        assert [check.part for check in checks] == ["DELETE FROM jobs WHERE #1", "DELETE FROM jobs WHERE #2"]
        result = runner.run(checks[1])
    assert result.message == "job 'b' runs twice if the connection breaks before the response to DELETE arrives"
    assert result.finding.diagnostic.location.source.startswith(f'await run_{driver}(f"DELETE')
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_leftover_is_a_warning_that_is_shown_once(tmp_path):
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + MARKING_WORKER, "gate", "mine.py", "-k", "killed and did")
    assert outcome.status == 0, outcome.output
    assert outcome.output.count("warning[leftover-data]: a completed job is still stored") == 1, outcome.output


@pytest.mark.parametrize(
    ("check", "status", "expected"),
    [
        ("killed[UPDATE jobs SET status #1]", 0, "1 fault injected"),  # no default check: nothing is written yet
        ("killed[COMMIT #9]", 2, "unknown check `killed[COMMIT #9]` (available: killed["),
        ("limited[did a #1]", 2, "this technique does not apply to this failpoint"),
        ("unanswered[did a #1]", 2, "this technique does not apply to this failpoint"),
    ],
)
def test_any_failpoint_can_be_selected_by_name(check, status, expected, tmp_path):
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + LEASING_WORKER, "gate", f"mine.py::{check}")
    assert outcome.status == status, outcome.output
    assert expected in outcome.output


def test_the_shipped_loop_passes():
    with Runner(SHIPPED_LOOP) as runner:
        checks = [check for check in runner.checks if check.technique == "together" or "COMMIT" in check.part]
        results = [runner.run(check) for check in checks]
    assert {check.technique for check in checks} == {"killed", "stopped", "held_up", "together"}
    assert {(result.status, result.message) for result in results} == {(Status.PASSED, "")}
    assert all(result.stats.tried_anything for result in results)


def test_chaos_stops_the_shipped_loop(tmp_path):
    arguments = ["chaos", "mine.py", "--minutes=0.01", "--technique=stopped"]
    outcome = run_fencepost(tmp_path, SHIPPED_LOOP.read_text(), *arguments)
    assert outcome.status == 0, outcome.output
    assert re.search(r"stopped +passed .* injected", outcome.output), outcome.output
