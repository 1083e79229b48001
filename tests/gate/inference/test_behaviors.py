"""The exploration of a file without a model reaches what each operation can do, however many others there are."""

import pytest

from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.engine.fork import Fork
from fencepost.gate.inference.unobserved import unobserved_data_gaps
from fencepost.gate.report.answers import earlier_answer_tables
from fencepost.gate.runner import Check, Status
from fencepost.gate.runner.loading import loaded_target
from tests.check_files import run_check, write_check_file

pytestmark = pytest.mark.slow

OPEN = """
import pathlib, sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    for table in ("users", "goods", "orders", "lines", "audit", "t0", "t1", "t2"):
        con.execute(f"CREATE TABLE IF NOT EXISTS {table} (k PRIMARY KEY, v)")
    return con
"""
SHOP = [
    "def add_user(con, user: str): con.execute('REPLACE INTO users VALUES (?, 1)', (user,))",
    "def add_good(con, good: str): con.execute('REPLACE INTO goods VALUES (?, 1)', (good,))",
    """def order(con, user: str, good: str):
    if not con.execute('SELECT 1 FROM users WHERE k = ?', (user,)).fetchone():
        return 'no such user'
    if not con.execute('SELECT 1 FROM goods WHERE k = ?', (good,)).fetchone():
        return 'no such good'
    con.execute("REPLACE INTO orders VALUES (?, 'new')", (user,))""",
    """def ship(con, user: str):
    if con.execute("UPDATE orders SET v = 'shipped' WHERE k = ? AND v = 'new'", (user,)).rowcount:
        con.execute('REPLACE INTO lines VALUES (?, 1)', (user,))""",
    "def orders(con): return con.execute('SELECT * FROM orders LEFT JOIN lines USING (k) ORDER BY k').fetchall()",
]


def examined(path, examine):
    """Return what a function finds in a loaded file. That takes a fork, since the patches stay in its process."""

    def run(pipe):
        with loaded_target(path) as target:
            result = examine(target)
        pipe.send(result)

    with Fork(run) as fork:
        return fork.receive()


def warnings_for(path):
    def warnings(target):
        assert Exploration(target).scenarios
        return list(unobserved_data_gaps(target, target.model))

    return examined(path, warnings)


AUDITED = """
def add(con, user="a"):
    con.execute("REPLACE INTO users VALUES (?, 1)", (user,))
    con.execute("REPLACE INTO audit VALUES (?, 1)", (user,))
    path = con.execute("PRAGMA database_list").fetchone()[2]
    pathlib.Path(f"{path}.lock").write_text("held")
    pathlib.Path(f"{path}.changed").write_text(str(time.time() // 60))

def users(con):
    return con.execute("SELECT k FROM users").fetchall()
"""


def test_data_that_no_operation_reveals_is_named_but_locks_and_timestamps_are_not(tmp_path):
    (warning,) = warnings_for(write_check_file(tmp_path, OPEN + AUDITED))
    assert "add() changes the table 'audit', but no result depends on that; add an operation" in warning


def test_such_data_can_be_declared_by_a_pattern(tmp_path):
    assert warnings_for(write_check_file(tmp_path, OPEN + AUDITED + "UNCHECKED = ['aud*']")) == []


def test_a_writer_that_reveals_the_data_is_enough(tmp_path):
    purge = "def purge(con): return con.execute('DELETE FROM audit').rowcount"
    assert warnings_for(write_check_file(tmp_path, OPEN + AUDITED + purge)) == []


def test_data_that_is_revealed_only_along_with_other_data_is_not_named(tmp_path):
    text = """
def add_order(con): con.execute("REPLACE INTO orders VALUES (1, 1)")
def add_line(con): con.execute("REPLACE INTO lines VALUES (1, 1)")
def show(con): return con.execute("SELECT * FROM orders LEFT JOIN lines USING (k)").fetchall()
"""
    assert warnings_for(write_check_file(tmp_path, OPEN + text)) == []


def test_on_redis_only_the_key_that_nothing_reads_is_named(tmp_path):
    text = """
import redis
WAIT = 61
def open(url): return redis.Redis.from_url(url)
def send(r): r.pipeline().set("code", 1, ex=60).set("sent", 1, ex=60).execute()
def code(r): return r.get("code")
"""
    (warning,) = warnings_for(write_check_file(tmp_path, text))
    assert "send() changes the key 'sent', but" in warning


@pytest.mark.essential
def test_results_that_were_kept_without_those_of_the_search_still_match(tmp_path):
    path = write_check_file(tmp_path, OPEN + "\n".join(SHOP))
    earlier = examined(path, lambda target: earlier_answer_tables(Exploration(target))[0])
    path.with_suffix(".answers.txt").write_text("\n".join(earlier))
    result = run_check(path, Check("answers", "all"))
    assert result.status is Status.PASSED
    assert len(result.output) > len(earlier)


def test_a_table_with_a_collation_of_the_code_does_not_prevent_the_other_warnings(tmp_path):
    text = """
import sqlite3
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.create_collation("reversed", lambda a, b: (a < b) - (a > b))
    con.execute("CREATE TABLE IF NOT EXISTS users (k COLLATE reversed UNIQUE)")
    con.execute("CREATE TABLE IF NOT EXISTS log (k)")
    return con
def add(con): con.executescript("REPLACE INTO users VALUES ('a'); INSERT INTO log VALUES ('a')")
def users(con): return con.execute("SELECT k FROM users").fetchall()
"""
    (warning,) = warnings_for(write_check_file(tmp_path, text))
    assert "add() changes the table 'log'," in warning


def test_a_table_that_is_called_journal_is_data(tmp_path):
    (warning,) = warnings_for(write_check_file(tmp_path, (OPEN + AUDITED).replace("audit", "journal")))
    assert "add() changes the table 'journal'," in warning
