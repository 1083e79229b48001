"""What the run without faults learns about a worker."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check
from tests.gate.workers.check_files import (
    LEASING_WORKER,
    MARKING_WORKER,
    PEEKING_WORKER,
    SQLITE_QUEUE,
    marking_worker,
    run_fencepost,
    runner_for,
)

pytestmark = pytest.mark.slow

LATE_ASYNCPG_WORKER = """
from fencepost import did

STORAGE = "postgresql"

async def run(sql):
    import asyncpg
    con = await asyncpg.connect()
    return await con.fetchval(sql)

async def make():
    await run("CREATE TABLE jobs (name text)")

async def put(job):
    await run(f"INSERT INTO jobs VALUES ('{job}')")

async def worker():
    while job := await run("SELECT name FROM jobs"):
        did(job)
        await run(f"DELETE FROM jobs WHERE name = '{job}'")
"""


def test_the_first_checks_are_for_a_missing_fence_and_for_a_job_that_has_just_been_taken(tmp_path):
    worker = marking_worker("""con.execute("INSERT INTO jobs (status) VALUES ('a worker')")""")
    with runner_for(tmp_path, SQLITE_QUEUE + worker) as runner:
        checks = [(check.technique, check.part) for check in runner.checks]
    job_taken = "the answer to UPDATE jobs SET status #1"
    assert checks[:3] == [("held_up", "a failed job"), ("stopped", job_taken), ("killed", job_taken)]
    assert ("killed", "INSERT INTO jobs status #1") in checks[3:]


def test_a_write_is_checked_however_many_earlier_statements_share_its_label(tmp_path):
    worker = marking_worker("""for _ in range(20): con.execute("UPDATE jobs SET status = status")""")
    with runner_for(tmp_path, SQLITE_QUEUE + worker) as runner:
        parts = {check.part for check in runner.checks if check.technique == "killed"}
    assert "UPDATE jobs SET status #22" in parts  # the first job is marked as done


@pytest.mark.parametrize("comment", ["/* sent by the\nmail worker */ ", "-- sent by the mail worker\n"])
def test_a_comment_before_each_statement_changes_no_check(tmp_path, comment):
    def checks(directory, source):
        directory.mkdir()
        with runner_for(directory, source) as runner:
            return {check.name for check in runner.checks}

    plain = SQLITE_QUEUE + PEEKING_WORKER
    commented = plain.replace(".execute(", f".execute({comment!r} + ")
    assert checks(tmp_path / "commented", commented) == checks(tmp_path / "plain", plain)


def test_a_keyword_may_contain_the_number_of_a_failpoint(tmp_path):
    worker = marking_worker("""con.execute("INSERT INTO jobs (status) VALUES ('a worker')")""")
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + worker, "gate", "mine.py", "-k", "killed and INSERT and #1")
    assert "1 fault injected" in outcome.output


def test_a_row_that_comes_and_goes_at_startup_is_not_a_leftover(tmp_path):
    worker = marking_worker(
        'con.execute("CREATE TABLE IF NOT EXISTS greetings (word)")',
        """con.execute("INSERT INTO greetings VALUES ('hello')")""",
        'con.execute("DELETE FROM greetings WHERE rowid = last_insert_rowid()")',
    )
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + worker, "gate", "mine.py", "-k", "killed and INSERT")
    assert outcome.status == 0, outcome.output
    assert "1 fault injected" in outcome.output
    assert "stored as unfinished" not in outcome.output


def test_a_driver_that_is_not_intercepted_is_reported_as_skipped(tmp_path):
    queue = SQLITE_QUEUE.replace("sqlite3.connect", "__import__('_sqlite3').connect")
    outcome = run_fencepost(tmp_path, queue + LEASING_WORKER, "gate", "mine.py", "-k", "storage")
    assert "no statements were intercepted" in outcome.output


def test_a_driver_that_is_imported_only_by_the_running_worker_is_intercepted(tmp_path):
    with runner_for(tmp_path, LATE_ASYNCPG_WORKER) as runner:
        assert "DELETE FROM jobs WHERE #1" in {check.part for check in runner.checks}


def test_a_file_that_can_be_imported_only_on_an_empty_storage_is_checked(tmp_path):
    creates_table = 'connect().execute("CREATE TABLE created_by_the_import (id)")\n'
    with runner_for(tmp_path, SQLITE_QUEUE + creates_table + MARKING_WORKER) as runner:
        result = runner.run(Check("killed", "the start of job a #1"))
    assert result.message == "job 'a' is lost if the worker is killed while running the job"
    assert "runs job 'b'" in [entry.text for entry in result.finding.diagnostic.timeline]


def test_a_python_process_that_the_import_starts_does_not_go_on_standby(tmp_path):
    setup = (
        "import subprocess\n"
        "subprocess.run([sys.executable, '-c', 'pass'], check=True)\n"
        'connect().execute("CREATE TABLE created_by_the_import (id)")\n'
    )
    with runner_for(tmp_path, SQLITE_QUEUE + setup + MARKING_WORKER) as runner:
        assert "did a #1" in {check.part for check in runner.checks}


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("def worker(): pass", "mine.py: job 'a' did not complete in a fault-free run; the worker exits with status 0"),
        ("def worker(): sys.exit('no terminal')", "no terminal"),
        ("def worker(): input()", "exits with status 1 (last output: EOFError"),
        (MARKING_WORKER + "def put(job): 1 / 0", "cannot enqueue the jobs: make() or put() failed: ZeroDivisionError"),
        (
            "PROMISE = 'at least once'\ndef worker(): did('a'); did('a')",
            "mine.py: job 'a' completed 2 times in a fault-free run",
        ),
    ],
    ids=["does nothing", "exits", "reads stdin", "put raises", "runs only one job, twice"],
)
def test_a_worker_that_fails_without_any_fault_is_rejected_in_one_line(source, message, tmp_path):
    with pytest.raises(ConfigError) as error, runner_for(tmp_path, SQLITE_QUEUE + source):
        pass
    assert message in str(error.value)
    assert "\n" not in str(error.value)
