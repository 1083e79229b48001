"""``worker_postgres.py`` keeps the promises of ``worker.py`` on a real server, and what breaks them is found."""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import select
import shutil
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

import psutil
import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from psycopg.rows import dict_row

from fencepost import worker, worker_postgres
from fencepost.runner import Check, Result, Runner
from fencepost.storage import postgres_server
from fencepost.storage.files import scratch_directory
from fencepost.storage.own_server import _waits

ROOT = Path(__file__).parents[2]
SHIPPED = ROOT / "worker_postgres.py"
NOW_MS = 1000
DATABASE = "fencepost_test"
SEED = 3
"""With this one, the first programs mostly find their fault; with others, often only the next ones do."""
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
    "crowd": (" LIMIT 1 FOR UPDATE SKIP LOCKED)", " LIMIT 1)"),
    "server": (
        "    return psycopg.connect(url, autocommit=True)\n",
        "    con = psycopg.connect(url, autocommit=True, options='-csynchronous_commit=off')\n    return con\n",
    ),
}

COUNTER = """
import psycopg
def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS adds ()")
    return con
def add(con): con.execute("INSERT INTO adds DEFAULT VALUES")
def count(con): return con.execute("SELECT count(*) FROM adds").fetchone()[0]
"""


def results(runner: Runner, technique: str, effort: float, seed: int = 0) -> Iterator[Result]:
    for check in runner.checks:
        if check.technique == technique:
            yield runner.run(replace(check, effort=effort, seed=seed))


def manage(command: str, *values: object) -> None:
    with postgres_server.connected() as con:
        con.execute(command, values)


@pytest.fixture(scope="module")
def shipped() -> Iterator[Runner]:
    """One for all techniques: it starts a server, and explores the model."""
    with Runner(SHIPPED) as runner:
        yield runner


@pytest.mark.parametrize("technique", ["blocked", "crowd", "interleave", "interrupt", "kill", "programs", "server"])
def test_the_queue_in_a_database_is_right(technique: str, shipped: Runner) -> None:
    found = [*results(shipped, technique, 0.1)]
    assert {(result.verdict, result.headline) for result in found} == {("right", "")}
    assert sum(count for result in found for count in result.did.values()) > 10


@pytest.mark.parametrize("technique", FAULTS)
def test_a_fault_is_found(technique: str, tmp_path: Path) -> None:
    text = SHIPPED.read_text()
    old, new = FAULTS[technique]
    assert text.count(old) == 1
    (tmp_path / "wrong.py").write_text(text.replace(old, new))
    with Runner(tmp_path / "wrong.py") as runner:
        found = (result for seed in range(SEED, SEED + 5) for result in results(runner, technique, 1, seed))
        assert any(result.verdict == "wrong" for result in found)


def test_the_server_of_others_is_never_killed(tmp_path: Path, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FENCEPOST_DATABASE", postgres_server.address().text)
    (tmp_path / "mine.py").write_text(COUNTER)
    with contextlib.closing(psycopg.connect(url)) as con, Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("server", "add", seed=1))
        assert (result.verdict, bool(result.did["broken calls"])) == ("right", True)
        con.execute("SELECT 1")  # the end of one process of the server would have ended this session


def test_what_both_queues_share_is_the_same_to_the_letter() -> None:
    file, database = (
        path.read_text().replace("sqlite3.Connection", "_Connection") for path in (ROOT / "worker.py", SHIPPED)
    )
    for begin, end in (
        ("class Conflict", "# --- the schema"),
        ("_BOUNDS: Final", "def _file_name"),
        ("def retry_delay", "def open_queue"),
        ("def run_once", "def run_file"),
    ):
        part = file[file.index(begin) : file.index(end)]
        assert part.split("def _file_name")[0].strip() in database, begin


@pytest.fixture
def url() -> Iterator[str]:
    """A new database."""
    manage(f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)")
    manage(f"CREATE DATABASE {DATABASE}")
    yield f"{postgres_server.address().text}/{DATABASE}"
    manage(f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)")


def test_a_file_is_moved_with_its_leases(tmp_path: Path, url: str) -> None:
    old = worker.open_queue(tmp_path / "queue.db")
    for name in "abc":
        worker.enqueue(old, {"id": name, "qty": 1}, NOW_MS, 60_000)
    held = worker.claim(old, "w", NOW_MS)
    assert held
    assert worker_postgres.move(str(tmp_path / "queue.db"), url) == 3
    with pytest.raises(sqlite3.OperationalError):
        worker.claim(old, "w", NOW_MS)
    with pytest.raises(sqlite3.OperationalError):
        worker.open_queue(tmp_path / "queue.db")
    with contextlib.closing(worker_postgres.open_queue(url)) as new:
        assert worker_postgres.finish(new, held, "ok", NOW_MS) == "done"
        assert [(worker_postgres.claim(new, "w", NOW_MS) or {}).get("id") for _ in range(3)] == ["b", "c", None]
        assert worker_postgres.enqueue(new, {"id": "d", "qty": 1}, NOW_MS, 60_000)
    with pytest.raises(ValueError, match="already"):
        worker_postgres.move(str(tmp_path / "queue.db"), url)


def test_a_mistake_of_the_command_is_one_line(tmp_path: Path, url: str) -> None:
    command = [sys.executable, str(SHIPPED), str(tmp_path / "there is none.db"), url]
    done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own command
    assert (done.returncode, done.stdout) == (1, "")
    assert re.fullmatch(r"not moved: .+\n", done.stderr)


def test_a_move_that_was_ended_goes_on(tmp_path: Path, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with contextlib.closing(worker.open_queue(tmp_path / "queue.db")) as old:
        worker.enqueue(old, {"id": "a", "qty": 1}, NOW_MS, 60_000)
    with monkeypatch.context() as patched:
        patched.setattr(psycopg.Cursor, "copy", lambda *_: interrupt())
        with pytest.raises(KeyboardInterrupt):
            worker_postgres.move(str(tmp_path / "queue.db"), url)
    assert worker_postgres.move(str(tmp_path / "queue.db"), url) == 1


def interrupt() -> None:
    raise KeyboardInterrupt


@pytest.mark.parametrize("now_ms", [0, 2**15 - 500, 2**31 - 500, 10**15 - 60_000])
def test_a_time_may_have_any_size(now_ms: int, url: str) -> None:
    with contextlib.closing(worker_postgres.open_queue(url)) as con:
        con.row_factory = dict_row  # type: ignore[assignment]  # whatever the caller wants
        assert worker_postgres.enqueue(con, {"id": "a", "qty": 1}, now_ms, 1000)
        ticket = worker_postgres.claim(con, "w", now_ms)
        assert ticket == {"id": "a", "qty": 1, "owner": "w", "token": 1, "attempt": 1, "lease_until": now_ms + 1000}
        assert worker_postgres.finish(con, ticket, "retry", now_ms, 600) == "pending"


def test_a_broken_connection_says_so_again(url: str) -> None:
    con = worker_postgres.open_queue(url)
    manage("SELECT pg_terminate_backend(%s, 10000)", con.info.backend_pid)
    for _ in range(2):
        with pytest.raises(psycopg.OperationalError):
            worker_postgres.claim(con, "w", NOW_MS)


def test_a_server_that_has_answered_does_not_wait_for_anybody(url: str) -> None:
    """Its clock would go on, and a lease end too early."""
    with contextlib.closing(psycopg.connect(url)) as con:
        server = psutil.Process(con.info.backend_pid)
        con.pgconn.send_query(b"SELECT 1")
        select.select([con], [], [])
        while server.status() != psutil.STATUS_SLEEPING:
            pass
        assert not _waits(con, server.pid)


def test_a_claim_skips_a_job_that_is_changed_and_a_finish_waits_for_it(url: str) -> None:
    """What ``docs/postgres.md`` says is different from a file."""
    with contextlib.closing(worker_postgres.open_queue(url)) as one, contextlib.closing(psycopg.connect(url)) as other:
        other.autocommit = True
        other.execute("SET lock_timeout = 50")
        for name in "ab":
            worker_postgres.enqueue(one, {"id": name, "qty": 1}, NOW_MS, 60_000)
        skipped: list[object] = []

        def claim_too(hook: str) -> None:
            if hook == "after-claim":
                skipped.extend((worker_postgres.claim(other, "v", NOW_MS) or {}).get("id") for _ in range(2))

        held = worker_postgres.claim(one, "w", NOW_MS, fault=claim_too)
        assert held
        assert (held["id"], skipped) == ("a", ["b", None])

        def finish_too(hook: str) -> None:
            if hook == "after-finish":
                with pytest.raises(psycopg.errors.LockNotAvailable):
                    worker_postgres.finish(other, held, "permanent", NOW_MS)

        assert worker_postgres.finish(one, held, "ok", NOW_MS, fault=finish_too) == "done"
        assert worker_postgres.finish(other, held, "ok", NOW_MS) is False


def test_many_may_open_a_new_database_at_once(url: str) -> None:
    errors: list[BaseException] = []

    def work() -> None:
        try:
            worker_postgres.open_queue(url).close()
        except BaseException as error:  # noqa: BLE001 - it is looked at below
            errors.append(error)

    threads = [threading.Thread(target=work) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert errors == []


@pytest.mark.skipif(not shutil.which("pgbouncer"), reason="there is no PgBouncer")
def test_many_share_one_session_of_a_pooler(url: str) -> None:
    """In transaction mode, each statement may go to another session."""
    server = " ".join(f"{name}={value}" for name, value in conninfo_to_dict(url).items())
    settings = ["auth_type = any", "pool_mode = transaction", "default_pool_size = 2", "listen_addr ="]
    settings += ["user = nobody"] if os.geteuid() == 0 else []
    with scratch_directory() as folder:
        folder.chmod(0o777)
        lines = ["[databases]", f"{DATABASE} = {server}", "[pgbouncer]", *settings]
        (folder / "pool.ini").write_text("\n".join([*lines, f"unix_socket_dir = {folder}"]))
        with subprocess.Popen(["pgbouncer", folder / "pool.ini"], stderr=subprocess.PIPE, text=True) as pooler:  # noqa: S603, S607
            try:
                assert pooler.stderr
                assert any("process up" in line for line in pooler.stderr)
                _use_in_turn(f"postgresql://postgres@{quote(str(folder), safe='')}:6432/{DATABASE}")
            finally:
                pooler.terminate()


def _use_in_turn(url: str) -> None:
    with contextlib.ExitStack() as stack:
        opened = (worker_postgres.open_queue(url, prepare=False) for _ in range(5))
        turns = itertools.cycle([stack.enter_context(contextlib.closing(con)) for con in opened])
        for number in range(50):
            assert worker_postgres.enqueue(next(turns), {"id": str(number), "qty": 1}, NOW_MS, 60_000)
        next(turns)
        for number in range(50):
            ticket = worker_postgres.claim(next(turns), "w", NOW_MS, fault=print)
            assert ticket
            assert ticket["id"] == str(number)
            assert worker_postgres.finish(next(turns), ticket, "ok", NOW_MS) == "done"
