"""Each technique finds the fault that is made for it, and nothing in a right system that it has never heard of."""

from __future__ import annotations

import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from fencepost.reproducer.render import alone

from fencepost.runner import Check, Result, Runner

INBOX = Path(__file__).parents[2] / "examples" / "inbox.py"

IMPORTS = "\nimport contextlib\n"
OPEN = """
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    {}
    return con
"""
LOOKS_FIRST = """
def take(con, name, quantity):
    row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
    if row:
        return False if row == (quantity,) else _refuse()
    con.execute("INSERT OR REPLACE INTO inbox VALUES (?, ?)", (name, quantity))
    return True

def _refuse():
    raise ValueError
"""
IN_A_TRANSACTION = """
def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,)){}
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except {}:
        con.execute("ROLLBACK")
        raise
    return row is None
"""

FAULTS = {
    "replay": """
def take(con, name, quantity):
    con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
    return True
""",
    "programs": OPEN.format('con.execute("PRAGMA locking_mode = EXCLUSIVE").fetchall()'),
    "blocked": IN_A_TRANSACTION.replace('        con.execute("COMMIT")\n    except', "    except")
    .replace(
        "    return row is None",
        '    with contextlib.suppress(sqlite3.Error):\n        con.execute("COMMIT")\n    return row is None',
    )
    .format("", "BaseException"),
    "interrupt": IN_A_TRANSACTION.format("", "Exception"),
    "interleave": LOOKS_FIRST,
    "crowd": LOOKS_FIRST,
    "kill": IN_A_TRANSACTION.format('; con.execute("COMMIT"); con.execute("BEGIN IMMEDIATE")', "BaseException"),
    "power_cut": OPEN.format('con.execute("PRAGMA synchronous = OFF")'),
    "syscalls": """
def take(con, name, quantity):
    try:
        new = "INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1"
        row = con.execute(new, (name, quantity)).fetchone()
    except sqlite3.OperationalError as error:
        if "locked" in str(error):
            raise
        return True
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return row is not None
""",
}


FILE = """
class Con(sqlite3.Connection):
    pass

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Con)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.file = path + "-files"
    return con

def take(con, name, quantity):
    new = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if new:
        with __builtins__["open"](con.file, "a") as file:
            file.write(f"{quantity}\\n")
    elif con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return bool(new)

def observe(path):
    rows = sqlite3.connect(path).execute("SELECT id, quantity FROM inbox ORDER BY id").fetchall()
    with contextlib.suppress(FileNotFoundError), __builtins__["open"](path + "-files") as file:
        return State(tuple(rows), sum(map(int, file)))
    return State(tuple(rows), 0)
"""
COROUTINES = """
import asyncio
take_it = take

async def taken(con, name, quantity):
    return take_it(con, name, quantity)

def take(con, name, quantity):
    return asyncio.run(taken(con, name, quantity))
"""
BUSY = """
def take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, 0) ON CONFLICT DO NOTHING RETURNING 1", (name,)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    with contextlib.suppress(sqlite3.OperationalError):
        con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
    return row is not None
"""
SEVEN = """
take_it, said = take, []

def take(con, name, quantity):
    said.append(take_it(con, name, quantity))
    return 7 if {} else said[-1]
"""
SLOW = """
import itertools
from fencepost.errors import DeadlineExceeded
take_it, calls = take, itertools.count()

def take(con, name, quantity):
    if next(calls) == 100:
        raise DeadlineExceeded
    return take_it(con, name, quantity)
"""
INDEX = """
claim_it = claim

def claim(con, *arguments, **named):
    if not con.execute("SELECT 1 FROM sqlite_master WHERE name = 'by_deadline'").fetchall():
        con.execute("CREATE INDEX by_deadline ON jobs (deadline)")
    return claim_it(con, *arguments, **named)
"""

LOCK_BY_HAND = (
    OPEN.format('con.execute("CREATE TABLE IF NOT EXISTS held (by)")')
    + """
def take(con, name, quantity):
    if con.execute("SELECT 1 FROM held").fetchone():
        raise sqlite3.OperationalError("the inbox is locked")
    con.execute("INSERT INTO held VALUES (1)")
    count, = con.execute("SELECT count(*) FROM inbox WHERE id = ?", (name,)).fetchone()
    con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
    con.execute("DELETE FROM held")
    if count and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return not count
"""
)
FLOCK = (
    IN_A_TRANSACTION.replace("def take", "def _take").format("", "BaseException")
    + """
def take(con, name, quantity):
    _, _, path = con.execute("PRAGMA database_list").fetchone()
    import builtins, fcntl
    with builtins.open(path + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return _take(con, name, quantity)
"""
)
TRIES_AGAIN = """
def take(con, name, quantity):
    import time
    while True:
        try:
            con.execute("BEGIN IMMEDIATE")
            break
        except sqlite3.OperationalError:
            time.sleep(0.01)
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, ?)", (name, quantity))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None
"""

FORGETS = """
import sqlite3
from fencepost import Call, Model

class Counter(Model):
    empty = 0
    def actions(self, state):
        yield Call("look")
        if state < 3:
            yield Call("add")
    def add(self, state): return state + 1, None
    def look(self, state): return state, None

MODEL = Counter()
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS log (what)")
    return con
def look(con): con.execute("INSERT INTO log VALUES ('look')")
def add(con):  # once somebody has looked, it is lost
    looks = con.execute("SELECT count(*) FROM log WHERE what = 'look'").fetchone()[0]
    con.execute("INSERT INTO log VALUES (?)", ("lost" if looks else "add",))
def observe(path): return open(path).execute("SELECT count(*) FROM log WHERE what = 'add'").fetchone()[0]
"""

WITH_THREADS = """
from concurrent.futures import ThreadPoolExecutor
def open(path):
    con = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    (timeout,) = con.execute("PRAGMA busy_timeout = 5000").fetchone()
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con
def take(con, name, quantity):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: con.execute("SELECT count(*) FROM inbox").fetchone(), range(4)))
    return _take(con, name, quantity)
"""

BY_SQL = """
import sqlite3
from fencepost import LeaseQueue
MODEL = LeaseQueue(lease_s=60)
NOW = "CAST(strftime('%s', 'now') AS INTEGER)"
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    columns = "id INTEGER PRIMARY KEY AUTOINCREMENT, text, token DEFAULT 0, free_at DEFAULT 0"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns})")
    return con
def put(q, job): q.execute("INSERT INTO jobs (text) VALUES (?)", (job,))
def claim(q):
    first = f"(SELECT min(id) FROM jobs WHERE free_at <= {NOW})"
    take = f"UPDATE jobs SET token = token + 1, free_at = {NOW} + 60 WHERE id = {first} RETURNING text, id, token"
    row = q.execute(take).fetchone()
    return row and (row[0], row[1:])
def ack(q, ticket): return q.execute("DELETE FROM jobs WHERE id = ? AND token = ?", ticket).rowcount == 1
def nack(q, ticket):
    return q.execute("UPDATE jobs SET free_at = 0, token = token + 1 WHERE id = ? AND token = ?", ticket).rowcount == 1
"""
OLDER = """
def wait(path, seconds):
    with sqlite3.connect(path) as con:
        con.execute("UPDATE jobs SET free_at = free_at - ? WHERE free_at > 0", (seconds,))
    con.close()
"""

NEEDS_STRACE = [pytest.mark.skip("strace is not installed")] if not shutil.which("strace") else []
TECHNIQUES = [pytest.param(name, marks=NEEDS_STRACE if name in ("syscalls", "power_cut") else []) for name in FAULTS]


def results(file: Path, technique: str) -> Iterator[tuple[Check, Result]]:
    with Runner(file) as runner:
        yield from asked(runner, technique)


def asked(runner: Runner, technique: str) -> Iterator[tuple[Check, Result]]:
    for check in runner.checks:
        if check.technique == technique:
            yield check, runner.run(check)


@pytest.fixture(scope="module")
def inbox() -> Iterator[Runner]:
    with Runner(INBOX) as runner:
        yield runner


@pytest.mark.parametrize("technique", TECHNIQUES)
def test_a_technique_finds_its_fault(technique: str, tmp_path: Path) -> None:
    wrong = tmp_path / "wrong.py"
    wrong.write_text(INBOX.read_text() + IMPORTS + FAULTS[technique])
    found = [result for _, result in results(wrong, technique) if result.verdict == "wrong"]
    assert found, "not found"
    assert "fencepost" not in "".join(alone(found[0].program)), "the program must run without Fencepost"


def test_a_lock_that_another_takes_in_the_middle_is_found(tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(INBOX.read_text() + IMPORTS + BUSY)
    found = next(result for _, result in results(tmp_path / "wrong.py", "blocked"))
    assert found.headline == "afterwards taken[0][1] is 0, must be 1"
    assert "while_written(call, 3)" in found.program


def test_what_a_call_leaves_behind_that_should_change_nothing_is_found(tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(FORGETS)
    found = next(result for _, result in results(tmp_path / "wrong.py", "replay") if result.verdict == "wrong")
    assert found.headline == "afterwards there is 0, must be 1"


def test_a_handler_of_signals_is_called(tmp_path: Path) -> None:
    """One that only notes that it must stop is right; one that ends a call in its middle is wrong."""
    take = IN_A_TRANSACTION.replace("def take", "import signal\nSTOP = []\ndef take").format(
        '; con.execute("COMMIT"); con.execute("BEGIN IMMEDIATE")', "BaseException"
    )
    for file, handler in ("right.py", "STOP.append(True)"), ("wrong.py", "1 / 0"):
        (tmp_path / file).write_text(
            f"{INBOX.read_text()}{IMPORTS}{take}\nsignal.signal(signal.SIGTERM, lambda *_: {handler})\n"
            "signal.signal(signal.SIGINT, lambda *_: None)\n"
        )
    assert {result.headline for _, result in results(tmp_path / "right.py", "interrupt")} == {""}
    found = next(result for _, result in results(tmp_path / "wrong.py", "interrupt") if result.verdict == "wrong")
    assert any("signal.SIGTERM)" in line for line in found.program)


def test_two_calls_that_are_both_half_done_are_found(tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(INBOX.read_text() + IMPORTS + LOCK_BY_HAND)
    found = next(result for _, result in results(tmp_path / "wrong.py", "interleave") if result.verdict == "wrong")
    assert any(line.startswith("both_halfway(call, ") for line in found.program)
    program = "\n".join(alone(found.program))
    ran = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
    assert (ran.stdout, ran.stderr) == ("True\nTrue\n", ""), "both say that the same delivery is new"


@pytest.mark.parametrize("technique", ["interleave", "blocked", "crowd"])
@pytest.mark.parametrize("lock", [FLOCK, TRIES_AGAIN])
def test_a_call_may_wait_for_a_lock(technique: str, lock: str, tmp_path: Path) -> None:
    (tmp_path / "right.py").write_text(INBOX.read_text() + IMPORTS + lock)
    assert {result.headline for _, result in results(tmp_path / "right.py", technique)} == {""}


@pytest.mark.parametrize("own", ["", OLDER])
def test_sql_reads_the_same_time_as_python(own: str, tmp_path: Path) -> None:
    (tmp_path / "right.py").write_text(BY_SQL + own)
    with Runner(tmp_path / "right.py") as runner:
        assert runner.run(Check("replay", "1-of-1", effort=0.3)).headline == ""


def test_threads_of_a_call_may_share_its_connection(tmp_path: Path) -> None:
    take = IN_A_TRANSACTION.replace("def take", "def _take").format("", "BaseException")
    (tmp_path / "right.py").write_text(INBOX.read_text() + IMPORTS + take + WITH_THREADS)
    assert {result.headline for _, result in results(tmp_path / "right.py", "replay")} == {""}


def test_a_library_that_sets_how_long_it_waits_for_a_lock_does_not_hang(tmp_path: Path) -> None:
    patient = OPEN.format('con.execute("PRAGMA busy_timeout = 60000")')
    (tmp_path / "right.py").write_text(INBOX.read_text() + patient)
    assert {result.headline for _, result in results(tmp_path / "right.py", "blocked")} == {""}


def test_a_process_is_killed_before_it_opens_a_file_too(tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(INBOX.read_text() + IMPORTS + FILE)
    found = next(result for _, result in results(tmp_path / "wrong.py", "kill"))
    assert found.headline == "afterwards total is 0, must be 1"


@pytest.mark.parametrize("technique", ["interrupt", "kill"])
def test_a_failure_is_a_program_that_does_it_again(technique: str, tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(INBOX.read_text() + IMPORTS + FAULTS[technique])
    found = next(result for _, result in results(tmp_path / "wrong.py", technique))
    whole = alone(found.program)
    assert len(found.program) < len(whole) - 10
    for lines in (found.program, whole):
        (tmp_path / "queue.db").unlink(missing_ok=True)
        program = "\n".join(lines).replace("sqlite3.connect('queue.db'", "sqlite3.connect('queue.db', 0")
        command = [sys.executable, "-c", program]
        ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
        if technique == "interrupt":
            assert "database is locked" in ran.stderr
        else:  # half of the change is there
            assert ("a", 0) in sqlite3.connect(tmp_path / "queue.db").execute("SELECT * FROM inbox").fetchall()


def test_a_program_on_a_solution_of_an_exercise_runs_alone(tmp_path: Path) -> None:
    shipped = (INBOX.parents[1] / "worker.py").read_text()
    (tmp_path / "worker.py").write_text(shipped.replace("AND :now_ms < lease_until", ""))
    found = next(result for _, result in results(tmp_path / "worker.py", "replay") if result.verdict == "wrong")
    command = [sys.executable, "-c", "\n".join(found.program)]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
    assert (ran.stdout != "", ran.stderr) == (True, "")


@pytest.mark.parametrize("technique", TECHNIQUES)
def test_a_technique_finds_nothing_in_a_right_system(technique: str, inbox: Runner) -> None:
    told = {check.part: result for check, result in asked(inbox, technique)}
    assert {result.verdict for result in told.values()} == {"right"}, told
    assert any(sum(result.did.values()) for result in told.values()), "nothing was tried"


def test_what_is_wrong_only_once_is_wrong(tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(INBOX.read_text() + SEVEN.format("len(said) == 40"))
    with Runner(tmp_path / "wrong.py") as runner:
        assert runner.run(Check("programs", "1")).verdict == "wrong"


def test_an_index_that_the_first_call_makes_is_missing_in_each_trial(tmp_path: Path) -> None:
    (tmp_path / "worker.py").write_text((INBOX.parents[1] / "worker.py").read_text() + INDEX)
    with Runner(tmp_path / "worker.py") as runner:
        assert [runner.run(Check("interleave", "claim", seed)).verdict for seed in (1, 2, 3)] == ["wrong"] * 3


def test_a_program_that_was_wrong_is_tried_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FENCEPOST_EXAMPLES", str(tmp_path / "examples"))
    (tmp_path / "wrong.py").write_text(INBOX.read_text() + SEVEN.format("said[-5:] == [True] + [False] * 3 + [True]"))
    with Runner(tmp_path / "wrong.py") as wrong, Runner(INBOX) as right:
        efforts = [(wrong, 0.01), (wrong, 3), (right, 0.1), (wrong, 0.01)]
        verdicts = [runner.run(Check("programs", "1", seed=2, effort=effort)).verdict for runner, effort in efforts]
    assert verdicts == ["right", "wrong", "right", "wrong"]


def test_slow_calls_leave_time_for_every_situation(tmp_path: Path) -> None:
    (tmp_path / "right.py").write_text(INBOX.read_text() + SLOW)
    with Runner(tmp_path / "right.py") as runner:
        did = runner.run(Check("interleave", "take")).did
    assert did["situations"] == did["of"]


def test_a_system_may_have_coroutines(tmp_path: Path) -> None:
    (tmp_path / "right.py").write_text(INBOX.read_text() + COROUTINES)
    for technique in ("interleave", "interrupt", "kill"):
        assert {result.headline for _, result in results(tmp_path / "right.py", technique)} == {""}


def test_every_technique_has_its_fault() -> None:
    with Runner(INBOX) as runner:
        assert {check.technique for check in runner.checks} == {each.values[0] for each in TECHNIQUES if not each.marks}
