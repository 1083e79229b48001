"""``worker_postgres.py`` keeps the guarantees of ``worker.py`` on a real server, and faults in it are found."""

import contextlib
import itertools
import os
import re
import shutil
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from unittest import mock
from urllib.parse import quote

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from psycopg.rows import dict_row

from fencepost import worker, worker_postgres
from fencepost.gate.runner import Runner, Status
from fencepost.storage.scratch import scratch_directory

ROOT = Path(__file__).parents[3]
SHIPPED = ROOT / "worker_postgres.py"
NOW_MS = 1000
DEADLINE_MS = 60_000
SEED = 3  # with it, the planner expects one row in the first part of `programs`, whose fault needs that
FAULTS = {
    "replay": (" AND token = %(token)s\n", "\n"),
    "programs": ("WHERE seq = (\n", "WHERE seq IN (\n"),  # a server that expects one job may lease one after another
    "kill": (
        "        for hook in hooks if row else ():",
        """        if "after-claim" in hooks:
            con.execute("COMMIT")
            con.execute("BEGIN")
            con.execute("UPDATE jobs SET reason = 'mine' WHERE status = 'leased'")
        for hook in hooks if row else ():""",
    ),
    # Real processes seldom meet within one statement. With the sleep, any two claims of a round choose the same job.
    "crowd": (" LIMIT 1 FOR UPDATE SKIP LOCKED)", " LIMIT 1) AND pg_sleep(0.1) IS NOT NULL"),
    "server": ("connect(url, autocommit=True,", "connect(url, autocommit=True, options='-csynchronous_commit=off',"),
}
"""For each technique, a replacement in the source that introduces a fault which it must find."""


def run_technique(runner, technique, effort, seed=0):
    for check in runner.checks:
        if check.technique == technique:
            yield runner.run(replace(check, effort=effort, seed=seed))


def job(name):
    return {"id": name, "qty": 1}


def claimed_id(queue, owner="w"):
    ticket = worker_postgres.claim(queue, owner, NOW_MS)
    return None if ticket is None else ticket["id"]


@pytest.fixture(scope="module")
def shipped():
    """One runner for all techniques, since it starts a server and explores the model."""
    with Runner(SHIPPED) as runner:
        yield runner


@pytest.mark.slow
@pytest.mark.parametrize("technique", ["blocked", "crowd", "interleave", "interrupt", "kill", "programs", "server"])
def test_the_shipped_queue_passes(technique, shipped):
    results = list(run_technique(shipped, technique, effort=0.1))
    assert {(result.status, result.message) for result in results} == {(Status.PASSED, "")}
    assert sum(result.stats.total() for result in results) > 10


@pytest.mark.slow
@pytest.mark.parametrize("technique", FAULTS)
def test_a_fault_is_found(technique, tmp_path):
    source = SHIPPED.read_text()
    old, new = FAULTS[technique]
    assert source.count(old) == 1
    (tmp_path / "wrong.py").write_text(source.replace(old, new))
    with Runner(tmp_path / "wrong.py") as runner:
        results = run_technique(runner, technique, effort=1, seed=SEED)
        assert any(result.status is Status.FAILED for result in results)


@pytest.mark.parametrize(
    ("start", "end"),
    [
        ("class Conflict", "# --- the schema"),
        ("_BOUNDS: Final", "def _file_name"),
        ("def retry_delay", "def open_queue"),
        ("def run_once", "def run_file"),
    ],
)
def test_the_code_that_both_queues_share_is_identical(start, end):
    sqlite_source = (ROOT / "worker.py").read_text().replace("sqlite3.Connection", "_Connection")
    postgres_source = SHIPPED.read_text().replace("sqlite3.Connection", "_Connection")
    section = sqlite_source[sqlite_source.index(start) : sqlite_source.index(end)]
    shared, _, _ = section.partition("def _file_name")
    assert shared.strip() in postgres_source


def test_a_file_is_moved_with_its_leases(tmp_path, url):
    file = str(tmp_path / "queue.db")
    with contextlib.closing(worker.open_queue(file)) as old_queue:
        for name in "abc":
            worker.enqueue(old_queue, job(name), NOW_MS, DEADLINE_MS)
        ticket = worker.claim(old_queue, "w", NOW_MS)
        assert ticket

        assert worker_postgres.move(file, url) == 3

        with pytest.raises(sqlite3.OperationalError):
            worker.claim(old_queue, "w", NOW_MS)
    with pytest.raises(sqlite3.OperationalError):
        worker.open_queue(file)
    with contextlib.closing(worker_postgres.open_queue(url)) as new_queue:
        assert worker_postgres.finish(new_queue, ticket, "ok", NOW_MS) == "done"
        assert [claimed_id(new_queue) for _ in range(3)] == ["b", "c", None]
        assert worker_postgres.enqueue(new_queue, job("d"), NOW_MS, DEADLINE_MS)
    with pytest.raises(ValueError, match="already"):
        worker_postgres.move(file, url)


def test_an_error_of_the_move_command_is_one_line(tmp_path, url):
    command = [sys.executable, str(SHIPPED), str(tmp_path / "does not exist.db"), url]
    process = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own command
    assert process.returncode == 1
    assert process.stdout == ""
    assert re.fullmatch(r"not moved: .+\n", process.stderr)


def test_an_interrupted_move_can_be_repeated(tmp_path, url):
    file = str(tmp_path / "queue.db")
    with contextlib.closing(worker.open_queue(file)) as old_queue:
        worker.enqueue(old_queue, job("a"), NOW_MS, DEADLINE_MS)
    with mock.patch.object(psycopg.Cursor, "copy", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        worker_postgres.move(file, url)
    assert worker_postgres.move(file, url) == 1


@pytest.mark.parametrize("now_ms", [0, 2**15 - 500, 2**31 - 500, 10**15 - 60_000])
def test_a_time_may_have_any_size(now_ms, url):
    with contextlib.closing(worker_postgres.open_queue(url)) as queue:
        queue.row_factory = dict_row  # the caller's choice must not matter
        assert worker_postgres.enqueue(queue, job("a"), now_ms, 1000)
        ticket = worker_postgres.claim(queue, "w", now_ms)
        assert ticket == {"id": "a", "qty": 1, "owner": "w", "token": 1, "attempt": 1, "lease_until": now_ms + 1000}
        assert worker_postgres.finish(queue, ticket, "retry", now_ms, 600) == "pending"


def test_a_broken_connection_raises_the_same_error_each_time(server, url):
    queue = worker_postgres.open_queue(url)
    with server.connect() as admin:
        admin.execute("SELECT pg_terminate_backend(%s, 10000)", [queue.info.backend_pid])
    for _ in range(2):
        with pytest.raises(psycopg.OperationalError):
            worker_postgres.claim(queue, "w", NOW_MS)


def test_claim_skips_a_locked_job_and_finish_waits_for_it(url):
    """The docstring of ``worker_postgres.py`` names this as a difference from SQLite."""
    with (
        contextlib.closing(worker_postgres.open_queue(url)) as queue,
        contextlib.closing(psycopg.connect(url, autocommit=True)) as other,
    ):
        other.execute("SET lock_timeout = 50")
        for name in "ab":
            worker_postgres.enqueue(queue, job(name), NOW_MS, DEADLINE_MS)
        claimed_by_other = []

        def claim_concurrently(hook):
            if hook == "after-claim":
                claimed_by_other.extend(claimed_id(other, "v") for _ in range(2))

        ticket = worker_postgres.claim(queue, "w", NOW_MS, fault=claim_concurrently)
        assert ticket["id"] == "a"
        assert claimed_by_other == ["b", None]

        def finish_concurrently(hook):
            if hook == "after-finish":
                with pytest.raises(psycopg.errors.LockNotAvailable):
                    worker_postgres.finish(other, ticket, "permanent", NOW_MS)

        assert worker_postgres.finish(queue, ticket, "ok", NOW_MS, fault=finish_concurrently) == "done"
        assert worker_postgres.finish(other, ticket, "ok", NOW_MS) is False


def test_many_clients_may_open_a_new_database_at_once(url):
    clients = 8
    with ThreadPoolExecutor(clients) as pool:
        for queue in pool.map(worker_postgres.open_queue, [url] * clients):
            queue.close()


@pytest.fixture
def pooled_url(url):
    """The URL of the same database behind PgBouncer in transaction mode, with two sessions."""
    if not shutil.which("pgbouncer"):
        pytest.skip("PgBouncer is not installed")
    parameters = conninfo_to_dict(url)
    database = parameters["dbname"]
    with scratch_directory() as directory:
        directory.chmod(0o777)  # PgBouncer may run as another user
        lines = [
            "[databases]",
            f"{database} = " + " ".join(f"{name}={value}" for name, value in parameters.items()),
            "[pgbouncer]",
            "auth_type = any",
            "pool_mode = transaction",
            "default_pool_size = 2",
            "listen_addr =",
            f"unix_socket_dir = {directory}",
        ]
        if os.geteuid() == 0:
            lines.append("user = nobody")
        config = directory / "pool.ini"
        config.write_text("\n".join(lines))
        with subprocess.Popen(["pgbouncer", config], stderr=subprocess.PIPE, text=True) as pooler:  # noqa: S603, S607 - found above
            try:
                assert any("process up" in line for line in pooler.stderr)
                yield f"postgresql://postgres@{quote(str(directory), safe='')}:6432/{database}"
            finally:
                pooler.terminate()


def test_many_clients_may_share_the_sessions_of_a_pooler(pooled_url):
    """In transaction mode, each statement may go to another session."""
    with contextlib.ExitStack() as stack:
        queues = [worker_postgres.open_queue(pooled_url, prepare=False) for _ in range(5)]
        for queue in queues:
            stack.callback(queue.close)
        turns = itertools.cycle(queues)
        for number in range(50):
            assert worker_postgres.enqueue(next(turns), job(str(number)), NOW_MS, DEADLINE_MS)
        next(turns)  # so that jobs are not claimed by the clients that have enqueued them
        for number in range(50):
            ticket = worker_postgres.claim(next(turns), "w", NOW_MS, fault=print)
            assert ticket["id"] == str(number)
            assert worker_postgres.finish(next(turns), ticket, "ok", NOW_MS) == "done"
