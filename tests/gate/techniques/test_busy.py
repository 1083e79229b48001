"""A call may give up under contention only in a way that its caller can recognize."""

import pytest

import fencepost
from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Runner
from tests.check_files import RACY, write_check_file
from tests.gate.techniques.support import (
    assert_technique_passes,
    first_failure,
    replace_once,
    run_reproducer,
)

TABLE = """
import sqlite3
import fencepost
from fencepost import busy
class Busy(Exception): pass
class TableBusy(Busy): pass
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con
def rows(con): return con.execute("SELECT * FROM t").fetchall()
"""
LIMITER = (
    TABLE
    + """
def allow(con):
    try:
        return con.execute("INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) < 2").rowcount == 1
    except sqlite3.OperationalError:
        pass
    return False
"""
)
RAISING_LIMITER = replace_once(LIMITER, "    return False", "    raise TableBusy")
SWALLOWING_SAVE = (
    TABLE
    + """
def save(con, text: str):
    try:
        con.execute("INSERT OR REPLACE INTO t VALUES (1, ?)", (text,))
    except sqlite3.OperationalError:
        pass
"""
)
LOCK_FILE_LIMITER = """
import fcntl, pathlib
import fencepost
def open(path): return pathlib.Path(path)
def allow(file):
    with file.open("a+") as opened:
        try:
            fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        opened.seek(0)
        return len(opened.read()) < 2 and opened.write("x") == 1
"""

REFUSALS = {
    "false": (LIMITER, "blocked", "allow", "False"),
    "exception": (RAISING_LIMITER, "blocked", "allow", "TableBusy"),
    "none": (SWALLOWING_SAVE, "blocked", "save", "None"),
    "race": (LOCK_FILE_LIMITER, "interleave", "allow", "False"),
}


def declared(source, function, decorator):
    return replace_once(source, f"def {function}(", f"{decorator}\ndef {function}(")


def notes(result):
    return "\n".join(result.finding.diagnostic.notes)


@pytest.mark.slow
@pytest.mark.parametrize("case", REFUSALS)
def test_a_refusal_is_a_finding_that_names_the_declaration_that_excuses_it(tmp_path, case):
    source, technique, function, result = REFUSALS[case]
    decorator = f"@fencepost.busy({result})"
    assert f"decorate {function}() with {decorator}" in notes(
        first_failure(write_check_file(tmp_path, source), technique)
    )
    assert_technique_passes(write_check_file(tmp_path, declared(source, function, decorator)), technique, effort=0.2)


@pytest.mark.slow
def test_a_declared_exception_includes_its_subclasses(tmp_path):
    assert_technique_passes(write_check_file(tmp_path, declared(RAISING_LIMITER, "allow", "@busy(Busy)")), "blocked")


@pytest.mark.slow
def test_a_busy_call_must_change_nothing_and_its_reproducer_needs_no_declaration(tmp_path):
    second_statement = ".rowcount == 1 and bool(con.execute('UPDATE t SET text = 1'))"
    source = declared(replace_once(LIMITER, ".rowcount == 1", second_statement), "allow", "@busy(False)")
    result = first_failure(write_check_file(tmp_path, source), "blocked")
    assert "busy" not in notes(result)
    assert "busy(False)" not in "\n".join(result.reproducer)
    assert run_reproducer(tmp_path, result).stdout == "allow() returned False\nexpected: []\nactual:   [(1, '')]\n"


@pytest.mark.slow
def test_housekeeping_without_arguments_may_skip_its_turn(tmp_path):
    source = (
        TABLE
        + """
def put(con): con.execute("INSERT OR REPLACE INTO t VALUES (1, '')")
def purge(con):
    try:
        con.execute("DELETE FROM t")
    except sqlite3.OperationalError:
        pass
"""
    )
    assert_technique_passes(write_check_file(tmp_path, source), "blocked")


@pytest.mark.slow
def test_a_lost_update_does_not_suggest_a_declaration(tmp_path):
    assert "busy" not in notes(first_failure(write_check_file(tmp_path, RACY), "interleave"))


MODEL = """
class Limit(fencepost.Model):
    empty = 0
    probes = (fencepost.Call("allow"),) * 2
    def actions(self, state): yield fencepost.Call("allow")
    def allow(self, state): return min(2, state + 1), state < 2
MODEL = Limit()
"""


@pytest.mark.slow
def test_with_a_model_the_finding_names_its_method(tmp_path):
    assert "method excused()" in notes(first_failure(write_check_file(tmp_path, LIMITER + MODEL), "blocked"))


@pytest.mark.integration
def test_with_a_model_the_declaration_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="busy cannot be used with a MODEL"):
        Runner(write_check_file(tmp_path, declared(LIMITER, "allow", "@busy(False)") + MODEL))


@pytest.mark.parametrize("arguments", [(), (len,), (int,)])
def test_the_decorator_needs_results(arguments):
    with pytest.raises(TypeError, match=r"as in @fencepost.busy\(False\)"):
        fencepost.busy(*arguments)


@pytest.mark.slow
def test_an_error_that_only_names_a_lock_file_does_not_suggest_a_declaration(tmp_path):
    source = replace_once(LIMITER, "    return False", "    raise FileNotFoundError(2, 'No such file', 'data.lock')")
    assert "busy" not in notes(first_failure(write_check_file(tmp_path, source), "blocked"))
