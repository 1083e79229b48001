"""A check file without a model is compared with what it does without faults."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check, Runner, RunSettings, Status
from tests.check_files import run_check, write_check_file

pytestmark = pytest.mark.slow

OPEN = """
import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, text, at)")
    return con
"""
ADD = """
def add(con, text: str):
    con.execute("INSERT INTO jobs (text, at) VALUES (?, ?)", (text, time.time()))
"""
ATOMIC_TAKE = """
def take(con):
    return con.execute("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs) RETURNING id, text, at").fetchone()
"""
QUEUE = OPEN + ADD + ATOMIC_TAKE


def quick(technique, part):
    return Check(technique, part, seed=1, effort=0.2)


ANSWERS = quick("answers", "all")


def test_every_race_starts_before_the_power_loss(tmp_path):
    with Runner(write_check_file(tmp_path, QUEUE)) as runner:
        names = [check.name for check in sorted(runner.checks, key=lambda check: check.priority)]
    assert max(names.index(f"interleave[{name}]") for name in ("add", "take")) < names.index("power_cut[1]")


def test_results_that_differ_from_the_kept_ones_are_a_warning(tmp_path):
    path = write_check_file(tmp_path, QUEUE)
    run_check(path, ANSWERS, RunSettings(keep=True))
    assert run_check(path, ANSWERS).status is Status.PASSED

    path.write_text(QUEUE.replace("min(id)", "max(id)").replace("RETURNING id", "RETURNING -id"))
    result = run_check(path, ANSWERS)
    assert result.status is Status.WARNING
    assert "# +   (-1, 'a', some float) after add('a'), take()" in result.reproducer


@pytest.mark.parametrize(
    ("operations", "message"),
    [
        ("def add(con, text): pass", "has no type hint for parameter 'text'"),
        ("def add(con, *texts): pass", r"takes \*texts"),
        ("def add(): pass", "has no parameter for the handle"),
        ("async def add(con): yield", "is a generator"),
        ("def add(con, text: Textt): pass", "'Textt' is not defined"),
        ("def add(con, when: type(open)): pass", "parameter 'when' whose values cannot be generated"),
        (
            "def add(con): con.execute('INSERT INTO nowhere VALUES (1)')",
            r"add\(\) always raises OperationalError: no such table: nowhere; check the arguments here and in open\(\)",
        ),
        (
            "def count(con): return con.execute('SELECT count(*) FROM jobs').fetchone()[0]",
            "no operation changes the stored data; add an operation that writes",
        ),
        ("def add(con, text: str): raise SystemExit", r"add\(\) exits the process"),
        ("def add(con, text: str): con.execute('INSERT INTO jobs (text) VALUES (?)', (txt,))", "'txt' is not defined"),
        ("def add(con, text: str):\n    while True: time.sleep(1)", r"add\(\) does not return"),
        ("_ = 1", "no operations found"),
        (
            "def add(con): con.execute('INSERT INTO jobs (text) VALUES (1)')\ndef done(con, add): pass",
            r"done\(\) is never called, because add\(\) never returns a value",
        ),
    ],
)
def test_a_file_that_cannot_be_checked_is_refused_in_one_line(operations, message, tmp_path):
    with pytest.raises(ConfigError, match=message) as refusal:
        Runner(write_check_file(tmp_path, OPEN + operations))
    assert len(str(refusal.value).splitlines()) == 1


def test_a_file_with_random_results_is_refused(tmp_path):
    text = QUEUE.replace("min(id) FROM jobs", "id FROM jobs ORDER BY random() LIMIT 1")
    with pytest.raises(ConfigError, match="the same calls give different results") as refusal:
        Runner(write_check_file(tmp_path, text))
    assert any("random()" in line for line in refusal.value.program)
