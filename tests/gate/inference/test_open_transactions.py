"""A transaction that a call leaves open is a finding, even if the handle has no ``close``."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner
from tests.check_files import write_check_file
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

BAKERY = """
import sqlite3, types
def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS loaves (name PRIMARY KEY, state)")
    return types.SimpleNamespace(con=con)
def bake(bakery):
    with bakery.con:
        return bakery.con.execute("INSERT OR IGNORE INTO loaves VALUES ('rye', 'oven')").rowcount
def sweep(bakery):
    found = bakery.con.execute("UPDATE loaves SET state = 'shelf' WHERE state = 'oven'").rowcount
    if found > 0:
        bakery.con.commit()
    return found
"""
INTERRUPT = Check("interrupt", "short", seed=1)


def test_the_call_that_leaves_its_transaction_open_is_named(tmp_path):
    result = check_source(tmp_path, BAKERY, INTERRUPT)
    assert result.finding.diagnostic.kind is Kind.LOCK_NOT_RELEASED
    assert result.message == "sweep() leaves its transaction open when it returns 0"
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_the_transaction_ends_with_its_only_process(tmp_path):
    assert_passed(check_source(tmp_path, BAKERY + "ALONE = True", Check("kill", "sweep", seed=1)))


def test_a_reproducer_ends_the_transaction_where_the_check_did(tmp_path):
    loses_a_write = """
def rename(bakery):
    bakery.con.execute("UPDATE loaves SET name = 'wheat' WHERE name = 'rye' AND state = 'oven'")
    bakery.con.commit()
    bakery.con.execute("UPDATE loaves SET state = 'shelf' WHERE name = 'wheat'")
    bakery.con.commit()
ALONE = True
"""
    result = check_source(tmp_path, BAKERY + loses_a_write, Check("interrupt", "rename", seed=1))
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail
    assert "gc.collect()" in "\n".join(result.reproducer)


def test_a_connection_that_outlives_its_handle_is_not_blamed_on_randomness(tmp_path):
    kept = replace_once(
        BAKERY, "    return types.", "    vars(types).setdefault('kept', []).append(con)\n    return types."
    )
    with pytest.raises(ConfigError, match=r"^sweep\(\) leaves its transaction open .* or let close\(handle\)"):
        Runner(write_check_file(tmp_path, kept))
