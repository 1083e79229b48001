"""``replay`` makes every transition of the model, one call at a time."""

import pytest

from fencepost.gate.runner import Check
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX, TAKE_IN_A_TRANSACTION
from tests.gate.techniques.support import (
    ROOT,
    assert_passed,
    assert_technique_passes,
    check_source,
    difference,
    first_failure,
    run_program,
    write_worker_solution,
)

pytestmark = pytest.mark.integration

LOSES_WRITES_AFTER_A_READ = """
import sqlite3
from fencepost import Call, Model

class Counter(Model):
    empty = 0

    def actions(self, state):
        yield Call("look")
        if state < 3:
            yield Call("add")

    def add(self, state):
        return state + 1, None

    def look(self, state):
        return state, None

MODEL = Counter()

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS log (what)")
    return con

def look(con):
    con.execute("INSERT INTO log VALUES ('look')")

def add(con):
    looks = con.execute("SELECT count(*) FROM log WHERE what = 'look'").fetchone()[0]
    con.execute("INSERT INTO log VALUES (?)", ("lost" if looks else "add",))

def observe(path):
    return open(path).execute("SELECT count(*) FROM log WHERE what = 'add'").fetchone()[0]
"""

QUEUE_ON_THE_CLOCK_OF_SQL = """
import sqlite3
from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=60)
NOW = "CAST(strftime('%s', 'now') AS INTEGER)"

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    columns = "id INTEGER PRIMARY KEY AUTOINCREMENT, text, token DEFAULT 0, free_at DEFAULT 0"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns})")
    return con

def put(q, job):
    q.execute("INSERT INTO jobs (text) VALUES (?)", (job,))

def claim(q):
    first = f"(SELECT min(id) FROM jobs WHERE free_at <= {NOW})"
    take = f"UPDATE jobs SET token = token + 1, free_at = {NOW} + 60 WHERE id = {first} RETURNING text, id, token"
    row = q.execute(take).fetchone()
    return row and (row[0], row[1:])

def ack(q, ticket):
    return q.execute("DELETE FROM jobs WHERE id = ? AND token = ?", ticket).rowcount == 1

def nack(q, ticket):
    return q.execute("UPDATE jobs SET free_at = 0, token = token + 1 WHERE id = ? AND token = ?", ticket).rowcount == 1
"""

WAIT_THAT_AGES_THE_ROWS = """
def wait(path, seconds):
    with sqlite3.connect(path) as con:
        con.execute("UPDATE jobs SET free_at = free_at - ? WHERE free_at > 0", (seconds,))
    con.close()
"""

READS_IN_FOUR_THREADS = """
from concurrent.futures import ThreadPoolExecutor

plain_take = take

def open(path):
    con = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    (timeout,) = con.execute("PRAGMA busy_timeout = 5000").fetchone()
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: con.execute("SELECT count(*) FROM inbox").fetchone(), range(4)))
    return plain_take(con, name, quantity)
"""


def test_only_the_explored_part_of_a_limited_model_is_replayed(tmp_path):
    correct = LOSES_WRITES_AFTER_A_READ.replace('"lost"', '"add"')
    limit = "from fencepost.model.base import ExplorationLimits\nMODEL._exploration_limits = ExplorationLimits(depth=1)"
    counts = check_source(tmp_path, correct + limit, Check("replay", "1-of-1")).stats.by_key()
    assert (counts["steps"], counts["of"]) == (4, 4)


def test_a_hidden_effect_of_a_read_is_found(tmp_path):
    failure = first_failure(write_check_file(tmp_path, LOSES_WRITES_AFTER_A_READ), "replay")
    assert difference(failure) == "afterwards, the state is 0; expected 1"


@pytest.mark.slow
@pytest.mark.parametrize("wait", ["", WAIT_THAT_AGES_THE_ROWS], ids=["virtual clock", "own wait"])
def test_sql_reads_the_same_time_as_python(wait, tmp_path):
    assert_passed(check_source(tmp_path, QUEUE_ON_THE_CLOCK_OF_SQL + wait, Check("replay", "1-of-1", effort=0.3)))


def test_the_threads_of_a_call_may_share_its_connection(tmp_path):
    check_file = write_check_file(tmp_path, INBOX + TAKE_IN_A_TRANSACTION + READS_IN_FOUR_THREADS)
    assert_technique_passes(check_file, "replay")


@pytest.mark.slow
def test_the_reproducer_for_a_solution_of_an_exercise_runs(tmp_path):
    ignores_expiry = (ROOT / "worker.py").read_text().replace("AND :now_ms < lease_until", "")
    failure = first_failure(write_worker_solution(tmp_path, ignores_expiry), "replay")
    process = run_program(tmp_path, failure.reproducer)
    assert process.stdout
    assert not process.stderr
