"""``interleave`` explores the schedules of calls on several handles, and of two tasks on one handle."""

import pytest

from fencepost.gate.explored import is_pair
from fencepost.gate.runner import Check, Runner, Status
from tests.gate.techniques.support import (
    ROOT,
    assert_passed,
    check_source,
    write_worker_solution,
)

pytestmark = pytest.mark.slow

SHORT = Check("interleave", "short", seed=1)


CLAIM_THAT_CREATES_AN_INDEX = """
plain_claim = claim

def claim(con, *arguments, **named):
    if not con.execute("SELECT 1 FROM sqlite_master WHERE name = 'by_deadline'").fetchall():
        con.execute("CREATE INDEX by_deadline ON jobs (deadline)")
    return plain_claim(con, *arguments, **named)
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


ADD_WITH_RANDOM_READS = """
def add(con):
    for _ in range(random.SystemRandom().randrange(20)):
        con.execute("UPDATE counter SET value = value")
    con.execute("UPDATE counter SET value = value + 1")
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


def test_a_failure_that_only_threads_have_is_no_finding(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_A_PROCESS_WIDE_FLAG, Check("interleave", "short", effort=0.1))
    assert_passed(result)
    assert result.explored[0].is_complete


def test_code_that_does_not_repeat_itself_is_sampled(tmp_path):
    result = check_source(tmp_path, COUNTER + ADD_WITH_RANDOM_READS, Check("interleave", "short", effort=0.1))
    assert_passed(result)
    assert result.explored
    assert not any(race.is_complete or race.preemption_bound for race in result.explored)


def test_a_call_that_the_model_does_not_offer_twice_need_not_work_twice(tmp_path):
    result = check_source(tmp_path, NAMES_THAT_ARE_ADDED_ONCE, SHORT)
    assert_passed(result)
    assert [race.is_complete for race in result.explored] == [True]


def test_a_fenced_write_may_use_the_time_from_before_its_pause(tmp_path):
    result = check_source(tmp_path, LEASE + BUY_WITH_A_FENCE, Check("interleave", "buy", effort=0.5))
    assert_passed(result)
    assert any("wait" in actor for race in result.explored for actor in race.workload)


def test_an_index_that_the_first_call_creates_is_missing_in_each_trial(tmp_path):
    source = (ROOT / "worker.py").read_text() + CLAIM_THAT_CREATES_AN_INDEX
    with Runner(write_worker_solution(tmp_path, source)) as runner:
        for seed in (1, 2, 3):
            assert runner.run(Check("interleave", "claim", seed)).status is Status.FAILED
