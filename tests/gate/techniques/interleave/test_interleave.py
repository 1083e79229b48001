"""``interleave`` explores the schedules of calls on several handles, and of two tasks on one handle."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.diagnosis.diagnose import SHARED_HANDLE_NOTE
from fencepost.gate.explored import is_pair
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX, open_that_executes
from tests.gate.techniques.support import (
    ROOT,
    assert_passed,
    check_source,
    difference,
    first_failure,
    run_reproducer,
    write_worker_solution,
)
from tests.gate.techniques.transfers import READ_THEN_WRITE, TRANSFER, move

pytestmark = pytest.mark.integration

SHORT = Check("interleave", "short", seed=1)

TAKE_UNDER_A_HOMEMADE_LOCK = """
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

CLAIM_THAT_CREATES_AN_INDEX = """
plain_claim = claim

def claim(con, *arguments, **named):
    if not con.execute("SELECT 1 FROM sqlite_master WHERE name = 'by_deadline'").fetchall():
        con.execute("CREATE INDEX by_deadline ON jobs (deadline)")
    return plain_claim(con, *arguments, **named)
"""

MOVE_IN_A_THREAD = """
async def move(con):
    return await asyncio.to_thread(read_then_write, con.con)
"""

COUNTER = """
import builtins, fcntl, os, random, sqlite3, threading, time
from fencepost import Call, Model

class Counter(Model):
    empty = 0

    def actions(self, state):
        if state < 4:
            yield Call("add")

    def add(self, state):
        return state + 1, None

MODEL = Counter()

class Connection(sqlite3.Connection):
    path = ""

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Connection)
    con.execute("CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, value)")
    con.execute("INSERT OR IGNORE INTO counter VALUES (1, 0)")
    con.path = path
    return con

def read(con):
    return con.execute("SELECT value FROM counter").fetchall()[0][0]

def read_then_write(con):
    con.execute("UPDATE counter SET value = ?", (read(con) + 1,))

def try_to_add(con):
    value = read(con)
    return con.execute("UPDATE counter SET value = ? WHERE value = ?", (value + 1, value)).rowcount

def observe(path):
    return read(open(path))
"""

ADD_WITH_RETRIES = """
def add(con):
    while not try_to_add(con):
        pass
"""

ADD_UNDER_A_LOCK_IN_MEMORY = """
LOCK = threading.Lock()

def add(con):
    with LOCK:
        read_then_write(con)
"""

ADD_WITH_A_PROCESS_WIDE_FLAG = """
busy = []

def add(con):
    assert not busy, "another thread is adding"
    busy.append(True)
    try:
        read(con)
        con.execute("UPDATE counter SET value = value + 1")
    finally:
        busy.clear()
"""

ADD_WITH_A_CARELESS_SECOND_ATTEMPT = """
def add(con):
    if not try_to_add(con):
        read_then_write(con)
"""

ADD_WITH_RANDOM_READS = """
def add(con):
    for _ in range(random.SystemRandom().randrange(20)):
        con.execute("UPDATE counter SET value = value")
    con.execute("UPDATE counter SET value = value + 1")
"""

ADD_WITH_TWO_LOCKS = """
def add(con):
    names = ["a", "b"] if read(con) % 2 else ["b", "a"]
    with builtins.open(con.path + names[0], "a") as first, builtins.open(con.path + names[1], "a") as second:
        con.execute("UPDATE counter SET value = value + 1")
        fcntl.flock(first, fcntl.LOCK_EX)
        fcntl.flock(second, fcntl.LOCK_EX)
"""

ADD_THAT_HANGS_AFTER_A_CONFLICT = """
def add(con):
    if not try_to_add(con):
        while True:
            pass
"""

NAMES_THAT_ARE_ADDED_ONCE = """
import sqlite3
from fencepost import Call, Model

class Names(Model):
    empty = frozenset()

    def actions(self, state):
        return [Call("add", (name,)) for name in "ab" if name not in state]

    def add(self, state, name):
        return state | {name}, None

MODEL = Names()

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS names (name PRIMARY KEY)")
    return con

def add(con, name):
    con.execute("INSERT INTO names VALUES (?)", (name,))

def observe(path):
    return frozenset(name for name, in open(path).execute("SELECT name FROM names"))
"""

LEASE = """
import sqlite3, time

WAIT = 31

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS seat (id INTEGER PRIMARY KEY, holder, until, owner)")
    con.execute("INSERT OR IGNORE INTO seat VALUES (1, NULL, 0, NULL)")
    return con

def hold(con, guest=("ann", "bob")):
    now = time.time()
    return con.execute("UPDATE seat SET holder = ?, until = ? WHERE until < ?", (guest, now + 30, now)).rowcount
"""

BUY_AFTER_A_LOOK_AT_THE_LEASE = """
def buy(con, guest=("ann", "bob")):
    [(holder, until, owner)] = con.execute("SELECT holder, until, owner FROM seat").fetchall()
    if holder != guest or until < time.time() or owner not in (None, guest):
        return 0
    return con.execute("UPDATE seat SET owner = ?", (guest,)).rowcount
"""

BUY_WITH_A_FENCE = """
def buy(con, guest=("ann", "bob")):
    statement = "UPDATE seat SET owner = holder WHERE holder = ? AND until >= ? AND coalesce(owner, holder) = holder"
    return con.execute(statement, (guest, time.time())).rowcount
"""


def test_a_correct_call_is_explored_in_complete_pairs_and_in_sequences_and_triples(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_RETRIES, Check("interleave", "short", effort=0.5))
    assert_passed(result)
    assert {race.workload for race in result.explored} >= {
        (("add",), ("add",)),
        (("add",), ("add", "add")),
        (("add",), ("add",), ("add",)),
    }
    assert all(race.is_complete for race in result.explored if is_pair(race.workload))


def test_a_lock_in_memory_does_not_hide_a_race_between_processes(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_UNDER_A_LOCK_IN_MEMORY, SHORT)
    assert result.finding.diagnostic.kind is Kind.LOST_UPDATE


@pytest.mark.slow
def test_a_failure_that_only_threads_have_is_no_finding(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_A_PROCESS_WIDE_FLAG, Check("interleave", "short", effort=0.1))
    assert_passed(result)
    assert result.explored[0].is_complete


def test_a_finding_has_the_fewest_calls_that_show_it(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_A_CARELESS_SECOND_ATTEMPT, SHORT)
    assert result.status is Status.FAILED
    calls = [line for line in run_reproducer(tmp_path, result).stdout.splitlines() if "add() returned" in line]
    assert calls == ["B: add() returned", "B: add() returned", "A: add() returned"]


@pytest.mark.slow
def test_code_that_does_not_repeat_itself_is_sampled(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_RANDOM_READS, Check("interleave", "short", effort=0.1))
    assert_passed(result)
    assert result.explored
    assert not any(race.is_complete or race.preemption_bound for race in result.explored)


def test_a_call_that_the_model_does_not_offer_twice_need_not_work_twice(tmp_path):
    result = check_source(tmp_path, NAMES_THAT_ARE_ADDED_ONCE, SHORT)
    assert_passed(result)
    assert [race.is_complete for race in result.explored] == [True]


def test_a_deadlock_is_a_finding(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_TWO_LOCKS, Check("interleave", "short", patience_s=1))
    assert result.finding.diagnostic.kind is Kind.HANG
    assert "wait for each other's locks" in result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_call_that_hangs_after_the_other_has_ended_is_found(tmp_path):
    result = check_source(
        tmp_path, COUNTER + ADD_THAT_HANGS_AFTER_A_CONFLICT, Check("interleave", "short", patience_s=1)
    )
    assert result.finding.diagnostic.kind is Kind.HANG
    assert result.finding.diagnostic.location.function == "add"


@pytest.mark.slow
def test_a_lease_can_expire_while_its_holder_is_paused(tmp_path):
    failure = first_failure(write_check_file(tmp_path, LEASE + BUY_AFTER_A_LOOK_AT_THE_LEASE), "interleave")
    assert "buy()" in failure.message


def test_a_fenced_write_may_use_the_time_from_before_its_pause(tmp_path):
    result = check_source(tmp_path, LEASE + BUY_WITH_A_FENCE, Check("interleave", "buy", effort=0.5))
    assert_passed(result)
    assert any("wait" in actor for race in result.explored for actor in race.workload)


def test_a_race_that_needs_both_calls_half_done_is_found(tmp_path):
    source = INBOX + open_that_executes("CREATE TABLE IF NOT EXISTS held (by)") + TAKE_UNDER_A_HOMEMADE_LOCK
    failure = first_failure(write_check_file(tmp_path, source), "interleave")
    process = run_reproducer(tmp_path, failure)
    assert sorted(process.stdout.splitlines()[1:]) == ["A: take() returned True", "B: take() returned True"], (
        "both calls take the same delivery for a new one"
    )
    assert not process.stderr


@pytest.mark.slow
def test_an_index_that_the_first_call_creates_is_missing_in_each_trial(tmp_path):
    source = (ROOT / "worker.py").read_text() + CLAIM_THAT_CREATES_AN_INDEX
    with Runner(write_worker_solution(tmp_path, source)) as runner:
        for seed in (1, 2, 3):
            assert runner.run(Check("interleave", "claim", seed)).status is Status.FAILED


def test_the_statements_that_a_coroutine_runs_in_a_thread_are_failpoints(tmp_path):
    result = check_source(tmp_path, TRANSFER + READ_THEN_WRITE + MOVE_IN_A_THREAD, SHORT)
    assert result.status is Status.FAILED

    process = run_reproducer(tmp_path, result)
    assert process.stdout.splitlines()[1:] == ["B: move() returned 4", "A: move() returned 4"]
    assert not process.stderr


def test_a_handle_that_does_not_keep_its_tasks_apart_is_found(tmp_path):
    result = check_source(tmp_path, TRANSFER + move(lock="asyncio.Lock()"), SHORT)
    assert SHARED_HANDLE_NOTE in result.finding.diagnostic.notes
    assert "cannot start a transaction within a transaction" in run_reproducer(tmp_path, result).stdout


def test_a_handle_may_be_declared_to_be_for_one_task(tmp_path):
    assert_passed(check_source(tmp_path, TRANSFER + move(lock="asyncio.Lock()") + "SHARED = False\n", SHORT))


PUBLISHES_IN_TWO_COMMITS = """
import sqlite3
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS drafts (id PRIMARY KEY)")
    con.execute("CREATE TABLE IF NOT EXISTS posts (id PRIMARY KEY)")
    return con
def write(con): con.execute("INSERT OR IGNORE INTO drafts VALUES (1)")
def read(con): return con.execute("SELECT count(*) FROM posts").fetchone()[0]
def publish(con):
    if con.execute("DELETE FROM drafts").rowcount:
        con.execute("INSERT OR IGNORE INTO posts VALUES (1)")
"""


def test_a_repeated_call_that_returns_before_the_first_one_is_done_is_found(tmp_path):
    model = """
from fencepost import Call, Model
class Blog(Model):
    empty = (False, 0)
    probes = (Call("read"), Call("publish"), Call("read"))
    def actions(self, state): return [Call("write"), Call("publish"), Call("read")]
    def write(self, state): return (True, state[1]), None
    def publish(self, state): return (False, max(map(int, state))), None
    def read(self, state): return state, state[1]
MODEL = Blog()
"""
    result = check_source(tmp_path, PUBLISHES_IN_TWO_COMMITS + model, Check("interleave", "publish", seed=1))
    assert difference(result) == "read() returned 0; expected 1"
    assert not any("busy" in note for note in result.finding.diagnostic.notes)


@pytest.mark.slow
def test_a_coroutine_may_await_a_thread_that_takes_a_lock_of_the_process(tmp_path):
    source = """
import asyncio, contextlib, sqlite3, threading
_lock = threading.Lock()
def _run(path, statement):
    with _lock, contextlib.closing(sqlite3.connect(path, isolation_level=None)) as con:
        con.execute("CREATE TABLE IF NOT EXISTS t (n)")
        return con.execute(statement).fetchall()
SHARED = False
async def open(path): return path
async def add(path): await asyncio.to_thread(_run, path, "INSERT INTO t VALUES (1)")
async def count(path): return await asyncio.to_thread(_run, path, "SELECT count(*) FROM t")
"""
    assert_passed(check_source(tmp_path, source, Check("interleave", "short", seed=1, effort=0.1, patience_s=5)))
