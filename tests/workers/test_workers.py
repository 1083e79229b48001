"""Whole workers: each technique finds its fault, and nothing in a right one."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from datetime import datetime
from pathlib import Path
from uuid import UUID

import psutil
import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.errors import ConfigError
from fencepost.program.inside import named
from fencepost.runner import Runner
from fencepost.storage.redis_server import Server

LOOP = Path(__file__).parents[2] / "examples" / "worker_loop.py"
BEGIN = """
import signal, sqlite3, sys, time
from fencepost import did

def opened():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con
def put(job): opened().execute("INSERT INTO jobs (name) VALUES (?)", (job,))
def done(con, id): con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))
"""
MARKED = """
def worker():  # nobody looks after a job whose worker is gone
    con = opened()
    while True:
        first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
        row = con.execute(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name").fetchone()
        if row:
            did(row[1])
            done(con, row[0])
        else:
            time.sleep(0.05)
"""
LOOKED = """
PROMISE = "exactly once"
class Over(BaseException): pass  # no ``except Exception`` of a job catches it
def over(*_): raise Over
def worker():  # it looks, and takes nothing
    signal.signal(signal.SIGALRM, over)
    con = opened()
    while True:
        row = con.execute("SELECT id, name FROM jobs WHERE status = 'new'").fetchone()
        try:
            signal.alarm(60)
            if row:
                did(row[1])
                time.sleep(0.01)
                done(con, row[0])
            signal.alarm(0)
        except Over:
            pass
        time.sleep(0 if row else 0.05)
"""
TAKEN = """
import os, redis
from fencepost import did

def opened(): return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
def put(job): opened().rpush("jobs", job)
def worker():  # a job whose answer is lost is in no list any more
    q = opened()
    while True:
        try:
            if job := q.blpop("jobs", timeout=1):
                did(job[1])
        except redis.ConnectionError:
            pass
"""
ON_POSTGRES = """
import asyncio, {driver}
from fencepost import did

async def psycopg_(text):
    async with await psycopg.AsyncConnection.connect(autocommit=True) as con:
        return await cursor.fetchone() if (cursor := await con.execute(text)).description else None
async def asyncpg_(text): return await (await asyncpg.connect()).fetchrow(text)
async def make(): await {driver}_("CREATE TABLE jobs (name text)")
async def put(job): await {driver}_(f"INSERT INTO jobs VALUES ('{{job}}')")
async def worker():  # after an error, it does the job again: but the first time, it was done
    while job := await {driver}_("SELECT name FROM jobs ORDER BY name"):
        for _ in range(2):
            did(job[0])
            try:
                await {driver}_(f"DELETE FROM jobs WHERE name = '{{job[0]}}'")
                break
            except {driver}.{error}:
                pass
PROMISE = "exactly once"
"""
SPAWNS = """
import multiprocessing, os
def send(job): os.mkdir("really sent")
EFFECTS, PROMISE = [send], "exactly once"
def one(id, name):
    os.setsid()
    send(name)
    done(opened(), id)
def worker():
    for row in opened().execute("SELECT id, name FROM jobs WHERE status = 'new'").fetchall():
        (child := multiprocessing.get_context("spawn").Process(target=one, args=row)).start()
        child.join()
"""
LEASED = """
con = opened()  # each process has its own
def worker():  # SIGTERM ends it at once; the time is that of SQLite
    first = "(SELECT min(id) FROM jobs WHERE status = 'new' OR status < datetime('now'))"
    take = f"UPDATE jobs SET status = datetime('now', '+9 minutes') WHERE id = {first} RETURNING id, name"
    while row := con.execute(take).fetchone():
        did(row[1])
        done(con, row[0])
PROMISE = {"killed": "exactly once"}
"""
LONELY = MARKED.replace("con = opened()", "con = opened(); open('there is one', 'x')")
DEAF = MARKED.replace("con = opened()", "con = opened(); signal.signal(signal.SIGTERM, signal.SIG_IGN)")


@pytest.mark.parametrize(
    ("text", "checks"),
    [
        (
            MARKED,
            {
                "killed[the answer to UPDATE jobs SET status #1]": "job 'a' is never done",
                "stopped[the start of job b #1]": "job 'b' is never done",
            },
        ),
        (SPAWNS, {"killed[did b #1]": "job 'b' is done 2 times"}),
        (LONELY, {"together[1]": "beside others, a worker ends: FileExistsError"}),
        (DEAF, {"stopped[did a #1]": "the worker does not end within 10 s"}),
        (
            LOOKED,
            {
                "killed[did a #1]": "job 'a' is done 2 times",
                "limited[did a #1]": "job 'a' is done 2 times",
                "held_up[did a #1]": "job 'a' is done 2 times",
                "together[1]": " times",
            },
        ),
    ],
    ids=["marked", "spawns", "lonely", "deaf", "looked"],
)
def test_a_wrong_worker_is_found(text: str, checks: dict[str, str], tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(BEGIN + text)
    with Runner(tmp_path / "mine.py") as runner:
        there = {f"{check.technique}[{check.part}]": check for check in runner.checks}
        for name, headline in checks.items():
            result = runner.run(there[name])
            assert (result.verdict, headline in result.headline) == ("wrong", True), (name, result)
            assert "worker()" in "".join(result.program)


def test_the_first_checks_disturb_a_worker_that_has_just_taken_a_job(tmp_path: Path) -> None:
    registers = """con = opened(); con.execute("INSERT INTO jobs (status) VALUES ('a worker')")"""
    (tmp_path / "mine.py").write_text(BEGIN + MARKED.replace("con = opened()", registers))
    with Runner(tmp_path / "mine.py") as runner:
        checks = [(check.technique, check.part) for check in runner.checks]
    taken = "the answer to UPDATE jobs SET status #1"
    assert checks[:2] == [("stopped", taken), ("killed", taken)]
    assert ("killed", "INSERT INTO jobs status #1") in checks, "what comes before is tried later"


def test_a_job_is_lost_with_the_answer_of_the_server(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(TAKEN)
    with Runner(tmp_path / "mine.py") as runner:
        check = next(check for check in runner.checks if check.technique == "unanswered")
        assert runner.run(check).headline == "job 'a' is never done"


def test_a_job_that_a_living_worker_has_forgotten_waits(tmp_path: Path) -> None:
    rescues = "for key in q.keys('of *'): psutil.pid_exists(int(key[3:])) or q.lmove(key, 'jobs')"
    text = TAKEN.replace("q = opened()", f"q, mine = opened(), f'of {{os.getpid()}}'\n    {rescues}")
    text = text.replace('blpop("jobs",', 'blmove("jobs", mine,').replace("did(job[1])", "did(job); q.rpop(mine)")
    said = fencepost(tmp_path, "import psutil" + text, "gate", "mine.py::unanswered[BLMOVE jobs of LEFT #1]")[1]
    assert "job 'a' waits as long as that worker lives" in said


@pytest.mark.parametrize(("driver", "error"), [("psycopg", "OperationalError"), ("asyncpg", "PostgresConnectionError")])
def test_a_lost_answer_is_the_drivers_own_error(driver: str, error: str, tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(ON_POSTGRES.format(driver=driver, error=error))
    with Runner(tmp_path / "mine.py") as runner:
        checks = [check for check in runner.checks if check.technique == "unanswered"]
        assert [check.part for check in checks] == ["DELETE FROM jobs WHERE #1", "DELETE FROM jobs WHERE #2"]
        assert runner.run(checks[1]).headline == "job 'b' is done 2 times"


def fencepost(folder: Path, text: str, *words: str) -> tuple[int, str]:
    (folder / "mine.py").write_text(text)
    command = [sys.executable, "-m", "fencepost", *words]
    ran = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)  # noqa: S603
    return ran.returncode, ran.stdout + ran.stderr


def test_the_worst_comes_first_and_its_program_needs_no_fencepost(tmp_path: Path) -> None:
    checks = "mine.py::stopped[the start of job a #1]", "mine.py::killed[did b #1]"
    status, said = fencepost(tmp_path, BEGIN + LEASED, "gate", *checks, "-n", "1", "--issue")
    assert status == 1
    assert said.index("job 'b' is done 2 times") < said.index("job 'a' is not given back")
    _, waits = re.findall(r"```python\n(# Save this.*?)```", said, re.DOTALL)
    (tmp_path / "fencepost.py").write_text("raise ImportError")
    (tmp_path / "shown.py").write_text(waits)
    without = os.environ | {"PYTHONPATH": str(tmp_path)}
    shown = subprocess.check_output([sys.executable, "shown.py"], cwd=tmp_path, env=without, text=True)
    assert shown == "done: a 0 x, b 1 x\n"


def test_what_is_left_of_done_jobs_is_advice_and_told_once(tmp_path: Path) -> None:
    status, said = fencepost(tmp_path, BEGIN + MARKED, "gate", "mine.py", "-k", "killed and did")
    assert (status, said.count("something is left: taken in jobs")) == (0, 1), said


def test_what_comes_and_goes_as_a_worker_starts_is_no_leftover_of_a_job(tmp_path):
    greets = """
_work = worker
def worker():
    con = opened()
    con.execute("CREATE TABLE IF NOT EXISTS greetings (word)")
    con.execute("INSERT INTO greetings VALUES ('hello')")
    con.execute("DELETE FROM greetings WHERE rowid = last_insert_rowid()")
    _work()
"""
    status, said = fencepost(tmp_path, BEGIN + MARKED + greets, "gate", "mine.py", "-k", "killed and INSERT")
    assert (status, "1 worker disturbed" in said, "is left" in said) == (0, True, False), said


@pytest.mark.parametrize(
    ("check", "status", "told"),
    [
        ("killed[UPDATE jobs SET status #1]", 0, "1 worker disturbed"),  # nothing is written: only who names it gets it
        ("killed[COMMIT #9]", 2, "there is no check killed[COMMIT #9], but killed["),
        ("limited[did a #1]", 2, "not tried"),
        ("unanswered[did a #1]", 2, "not tried"),
    ],
)
def test_a_place_is_asked_for_by_its_name(check: str, status: int, told: str, tmp_path: Path) -> None:
    ended, said = fencepost(tmp_path, BEGIN + LEASED, "gate", f"mine.py::{check}")
    assert (ended, told in said) == (status, True), said


def test_a_driver_that_nobody_sees_is_not_tried(tmp_path: Path) -> None:
    unseen = BEGIN.replace("sqlite3.connect", "__import__('_sqlite3').connect") + LEASED
    assert "no statement is seen" in fencepost(tmp_path, unseen, "gate", "mine.py", "-k", "storage")[1]


def test_a_worker_never_gets_to_another_redis(tmp_path: Path) -> None:
    other = Server(tmp_path / "server")
    other.con.ask(["RPUSH", "jobs", "real"])
    text = TAKEN.replace("q = opened()", f"q = redis.Redis('127.0.0.1', {other.port})")
    said, left = fencepost(tmp_path, text, "gate", "mine.py")[1], other.con.ask(["LLEN", "jobs"])
    other.die()
    assert ("refused a connection to Redis" in said, left) == (True, [1])


def test_a_worker_leaves_the_redis_of_others_empty(tmp_path: Path) -> None:
    other = Server(tmp_path / "server")
    text, url = TAKEN.replace("did(job[1])", "did(job[1]); q.incr('done')"), f"redis://127.0.0.1:{other.port}"
    status, said = fencepost(tmp_path, text, "gate", "mine.py::together[1]", "--database", url)
    left = other.con.ask(["INFO", "keyspace"])
    other.die()
    assert (status, left) == (0, [b"# Keyspace\r\n"]), said


@given(st.uuids(), st.integers(), st.floats(0, 2e9), st.datetimes())
def test_the_name_of_a_place_has_nothing_that_is_made_up(one: UUID, count: int, now: float, day: datetime) -> None:
    assert named(f"ZADD rq:wip {now} {one} {count} '{day}' rq:job:{one}") == "ZADD rq:wip"


def test_a_commit_of_somebody_who_only_looks_has_another_name() -> None:
    asked = [("DELETE FROM jobs", "one"), ("SELECT id FROM later", "other"), ("commit", "other"), ("COMMIT;", "one")]
    assert [named(*each) for each in asked][2:] == ["COMMIT of SELECT id FROM later", "COMMIT"]


def test_chaos_stops_the_loop_that_ships(tmp_path: Path) -> None:
    status, said = fencepost(tmp_path, LOOP.read_text(), "chaos", "mine.py", "--minutes=0.01", "--technique=stopped")
    assert (status, bool(re.search(r"stopped +right .* disturbed", said))) == (0, True), said


def test_the_loop_that_ships_is_right() -> None:
    with Runner(LOOP) as runner:
        checks = [check for check in runner.checks if check.technique == "together" or "COMMIT" in check.part]
        results = {check: runner.run(check) for check in checks}
    assert {check.technique for check in checks} == {"killed", "stopped", "held_up", "together"}
    assert {(result.verdict, result.headline) for result in results.values()} == {("right", "")}
    assert all(sum(result.did.values()) for result in results.values())


@pytest.mark.parametrize(
    ("text", "told"),
    [
        (MARKED, "defines no put(job)"),
        (BEGIN + "def worker(): pass\n", "although nobody disturbs the worker, job 'a' is never done"),
        (BEGIN + "def worker(): sys.exit('no terminal')\n", "no terminal"),
        (BEGIN + "WORKER = 'no_such_command -v'\n", "no_such_command is neither a command"),
        (BEGIN + MARKED + "def put(job): 1 / 0\n", "put(job) or make() raises ZeroDivisionError"),
        (BEGIN + MARKED + "PROMISE = 'once'\n", "PROMISE is one of 'at least once'"),
        (BEGIN + MARKED + "PROMISE = {'togeter': 'exactly once'}\n", "there is no technique togeter"),
        (BEGIN + MARKED + "EFFECTS = [print]\n", "EFFECTS must be a list of functions"),
        (BEGIN + MARKED + "STOP = 'TERM'\n", "STOP is a signal"),
        (BEGIN + MARKED + "LEASE_S = '60'\n", "LEASE_S must be a number"),
        (BEGIN + "WORKER = ['rq', 'worker']\n", "WORKER is a command"),
        (BEGIN + "WORKER, EFFECTS = 'sh -c true', [done]\n", "the EFFECTS would be real"),
        (BEGIN + "def worker(): input()\n", "it ends with status 1 (it has said: EOFError"),
    ],
)
def test_a_mistake_in_the_file_is_told_in_a_line(text: str, told: str, tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(text)
    with pytest.raises(ConfigError) as error, Runner(tmp_path / "mine.py"):
        pass
    assert told in str(error.value)
    assert "\n" not in str(error.value)


def test_effects_are_counted_wherever_the_function_was_imported(tmp_path: Path) -> None:
    (tmp_path / "letters.py").write_text("def send(to, text='x'): raise RuntimeError('really sent')\n")
    text = BEGIN + LOOKED + "import letters\nfrom letters import send\nEFFECTS = [letters.send]\n"
    (tmp_path / "mine.py").write_text(text.replace("did(row[1])", "send('me', text=row[1])"))
    with Runner(tmp_path / "mine.py") as runner:
        assert "did a #1" in {check.part for check in runner.checks}


def test_a_command_is_run_as_well(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(BEGIN + f"WORKER = 'python {tmp_path / 'main.py'} --fast'\n")
    (tmp_path / "main.py").write_text(
        BEGIN + MARKED + "if __name__ == '__main__':\n    assert sys.argv[1:] == ['--fast']\n    worker()\n"
    )
    with Runner(tmp_path / "mine.py") as runner:
        assert "did b #1" in {check.part for check in runner.checks}


@pytest.mark.parametrize("by", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_no_worker_outlives_the_gate(by: int, tmp_path: Path) -> None:
    os.mkfifo(begun := tmp_path / "begun")
    (tmp_path / "mine.py").write_text(BEGIN + DEAF.replace("SIG_IGN)", f"SIG_IGN); open({str(begun)!r}, 'w').close()"))
    gate = psutil.Popen([sys.executable, "-m", "fencepost", "gate", "mine.py"], cwd=tmp_path, stdout=subprocess.DEVNULL)
    begun.read_text()
    everybody = gate.children(recursive=True)
    gate.send_signal(by)
    _, alive = psutil.wait_procs(everybody, timeout=30)
    gate.wait()
    assert len(everybody) >= 3  # the runner, the check, the worker
    assert not alive
