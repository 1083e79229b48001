"""``fencepost gate --accept``, and the findings that it has accepted."""

import shlex
import sys
import tomllib

import pytest

from fencepost.findings.accepted import update_accepted
from fencepost.web.reporting.acceptance import read_entries
from tests.cli.helpers import fencepost, gate, run, written
from tests.web.reporting.samples import ENTRY

pytestmark = pytest.mark.slow

# One operation with two bugs, so that the same check and the same pair of calls reach both.
COUNTERS = """\
import sqlite3

from fencepost import Call, Model


class Counters(Model):
    empty = (0, 0)

    def actions(self, state):
        if state[0] < 3:
            yield Call("visit")

    def visit(self, state):
        return (state[0] + 1, state[1] + 1), None


MODEL = Counters()


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS views AS SELECT 0 AS n")
    con.execute("CREATE TABLE IF NOT EXISTS clicks AS SELECT 0 AS n")
    return con


def count_view(con):
    (views,) = con.execute("SELECT n FROM views").fetchall()[0]
    con.execute("UPDATE views SET n = ?", (views + 1,))


def count_click(con):
    (clicks,) = con.execute("SELECT n FROM clicks").fetchall()[0]
    con.execute("UPDATE clicks SET n = ?", (clicks + 1,))


def visit(con):
    count_view(con)
    count_click(con)


def observe(path):
    con = open(path)
    return con.execute("SELECT views.n, clicks.n FROM views, clicks").fetchall()[0]
"""
FILE = "check_counters.py"
RACES = f"{FILE}::interleave[visit]"
ACCEPTED = "fencepost-accepted.toml"


def fixed(source, *tables):
    for table in tables:
        source = source.replace(f'    ({table},) = con.execute("SELECT n FROM {table}").fetchall()[0]\n', "")
        source = source.replace(f'n = ?", ({table} + 1,))', 'n = n + 1")')
    return source


def entries(directory):
    return tomllib.loads((directory / ACCEPTED).read_text()).get("gate", [])


def functions_that_fail(directory):
    return {each["location"]["function"] for each in written(directory)["failures"] if each["verdict"] == "wrong"}


def test_an_accepted_race_does_not_hide_a_race_in_another_function(tmp_path):
    (tmp_path / FILE).write_text(fixed(COUNTERS, "clicks"))
    report = gate(tmp_path, RACES, "--seed", 1).stdout
    command = shlex.split(report.partition("\n  accept: ")[2].partition("\n")[0])
    assert command == ["fencepost", "gate", RACES, "--seed", "1", "--accept"]
    assert fencepost(tmp_path, *command[1:]).returncode == 0
    assert [entry["place"] for entry in entries(tmp_path)] == [f"{FILE}::count_view"]

    (tmp_path / FILE).write_text("# The lines have moved.\n\n" + fixed(COUNTERS, "clicks"))
    process = gate(tmp_path, RACES, "--seed", 2)
    assert "known failure" in process.stdout
    assert process.stdout.rstrip().endswith("verdict: valid")

    (tmp_path / FILE).write_text(COUNTERS)
    assert gate(tmp_path, RACES, "--seed", 1).returncode == 1
    assert functions_that_fail(tmp_path) == {"count_click"}


@pytest.mark.essential
def test_the_gate_and_the_plugin_keep_the_entries_of_each_other(tmp_path):
    (tmp_path / ACCEPTED).write_text(ENTRY)
    (tmp_path / FILE).write_text(COUNTERS)
    process = gate(tmp_path, RACES, "--seed", 1, "--accept")
    assert process.stdout.rstrip().endswith("verdict: valid (not all was tried: part of interleave)")
    assert ENTRY in (tmp_path / ACCEPTED).read_text()
    before = entries(tmp_path)
    update_accepted(tmp_path / ACCEPTED, read_entries(tmp_path / ACCEPTED), [])
    assert ENTRY not in (tmp_path / ACCEPTED).read_text()
    assert entries(tmp_path) == before != []


def test_an_entry_is_stale_once_its_bug_is_fixed_and_accept_removes_it(tmp_path):
    (tmp_path / FILE).write_text(fixed(COUNTERS, "clicks"))
    gate(tmp_path, RACES, "--effort", 0.1, "--seed", 1, "--accept")
    (tmp_path / FILE).write_text(fixed(COUNTERS, "clicks", "views"))
    (entry,) = entries(tmp_path)
    stale = f"{RACES} no longer shows {entry['kind']} in {FILE}::count_view"
    assert stale not in gate(tmp_path, FILE, "-k", "replay").stdout  # that run has not looked for it
    assert stale in gate(tmp_path, FILE, "--effort", 0.1, "--seed", 1).stdout
    gate(tmp_path, FILE, "--effort", 0.1, "--seed", 1, "--accept")
    assert entry not in entries(tmp_path)


def test_an_accepted_finding_is_an_xfail_in_a_test_suite(tmp_path):
    (tmp_path / FILE).write_text(fixed(COUNTERS, "clicks"))
    (tmp_path / "test_counters.py").write_text(f"import fencepost\ntest_it = fencepost.checks({FILE!r}, seed=1)\n")
    command = [sys.executable, "-m", "pytest", "-k", "interleave and visit"]
    assert "1 failed" in run(tmp_path, *command).stdout
    gate(tmp_path, RACES, "--seed", 1, "--accept")
    assert "1 xfailed" in run(tmp_path, *command).stdout
