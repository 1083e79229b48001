"""A list whose order differs between runs is compared in any order, and every other list is not."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import run_checks, write_check_file
from tests.cli.helpers import fencepost
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

RIDES = """
import sqlite3, time, uuid
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS rides (id, goal UNIQUE, taken, ordered)")
    return con
def order(con, goal=("zoo", "port")):
    con.execute("INSERT OR IGNORE INTO rides VALUES (?, ?, 0, ?)", (uuid.uuid4().hex, goal, time.time()))
def claim(con):
    first = "SELECT min(goal) FROM rides WHERE NOT taken"
    return con.execute(f"UPDATE rides SET taken = 1 WHERE goal = ({first}) RETURNING goal").fetchall()
"""
READERS = {
    "listing": 'def listing(con): return con.execute("SELECT id, goal, taken FROM rides ORDER BY id").fetchall()\n',
    "observe": """
def observe(path):
    return {"rides": sqlite3.connect(path).execute("SELECT * FROM rides ORDER BY id").fetchall()}
""",
}
HALF_DONE = """
def reset(con):
    if con.execute("SELECT count(*) FROM rides WHERE taken").fetchone() == (2,):
        con.execute("UPDATE rides SET taken = 0 WHERE goal = 'zoo'")
        con.execute("UPDATE rides SET taken = 0 WHERE goal = 'port'")
"""


@pytest.mark.parametrize("reader", READERS)
def test_a_correct_queue_passes(tmp_path, reader):
    checks = [Check(technique, "claim", seed=1, effort=0.1) for technique in ("interleave", "kill")]
    for result in run_checks(write_check_file(tmp_path, RIDES + READERS[reader]), *checks):
        assert_passed(result)


@pytest.mark.parametrize("reader", READERS)
def test_the_items_are_still_compared_and_the_reproducer_ignores_their_order(tmp_path, reader):
    result = check_source(tmp_path, RIDES + READERS[reader] + HALF_DONE, Check("kill", "reset", seed=1))
    assert result.status is Status.FAILED, result.message
    assert result.finding.diagnostic.kind is Kind.PARTIAL_WRITE
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail


def test_the_verdict_names_the_operation_and_the_clock_is_not_blamed(tmp_path):
    process = fencepost(tmp_path, "gate", write_check_file(tmp_path, RIDES + READERS["listing"]), "-kclock", "--strict")
    assert process.returncode == 0, process.stdout
    assert "listing() returns items in an order that differs between runs" in process.stdout


def test_a_further_runner_verifies_its_own_model(tmp_path):
    with Runner(write_check_file(tmp_path, RIDES + READERS["listing"])) as runner:
        assert runner.ready.must_repeat


def test_the_order_of_rows_with_random_ids_counts_if_it_repeats(tmp_path):
    in_order = replace_once(RIDES + READERS["listing"], "ORDER BY id", "ORDER BY ordered")
    answers = check_source(tmp_path, in_order, Check("answers", "all"))
    assert_passed(answers)
    assert "any order" not in "\n".join(answers.output)
