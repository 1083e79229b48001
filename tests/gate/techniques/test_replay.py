"""``replay`` makes every transition of the model, one call at a time."""

import pytest

from fencepost.gate.runner import Check
from tests.gate.techniques.support import (
    ROOT,
    check_source,
    first_failure,
    run_program,
    write_worker_solution,
)

pytestmark = pytest.mark.slow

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


def test_only_the_explored_part_of_a_limited_model_is_replayed(tmp_path):
    correct = LOSES_WRITES_AFTER_A_READ.replace('"lost"', '"add"')
    limit = "from fencepost.model.base import ExplorationLimits\nMODEL._exploration_limits = ExplorationLimits(depth=1)"
    counts = check_source(tmp_path, correct + limit, Check("replay", "1-of-1")).stats.by_key()
    assert (counts["steps"], counts["of"]) == (4, 4)


def test_the_reproducer_for_a_solution_of_an_exercise_runs(tmp_path):
    ignores_expiry = (ROOT / "worker.py").read_text().replace("AND :now_ms < lease_until", "")
    failure = first_failure(write_worker_solution(tmp_path, ignores_expiry), "replay")
    process = run_program(tmp_path, failure.reproducer)
    assert process.stdout
    assert not process.stderr
