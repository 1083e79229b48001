"""Code may remember that it has set up its storage. Any other state in a module is still a bug."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check
from tests.gate.techniques.support import assert_passed, check_source

KILL = Check("kill", "short", seed=1)
TAGS = """
import functools, sqlite3

def _create(path):
    with sqlite3.connect(path) as con:
        con.execute("CREATE TABLE IF NOT EXISTS tags (name PRIMARY KEY)")
    con.close()

def open(path):
    _prepare(path)
    return sqlite3.connect(path, isolation_level=None)

def tag(con, name=("x", "y")): return con.execute("INSERT OR IGNORE INTO tags VALUES (?)", (name,)).rowcount
"""
FLAG = """
_is_ready = False
def _prepare(path):
    global _is_ready
    if not _is_ready:
        _create(path)
        _is_ready = True
"""
SET_IN_A_CLASS = """
class _Schema:
    paths = set()
def _prepare(path):
    if path not in _Schema.paths:
        _create(path)
        _Schema.paths.add(path)
"""
CACHED_FUNCTION = "_prepare = functools.cache(_create)"
STALE_CACHE = """
_prepare = _create
_seen = set()
def is_new(con, name=("x", "y")):
    was_seen = name in _seen
    _seen.add(name)
    return not was_seen
"""


@pytest.mark.slow
@pytest.mark.parametrize("memory", [FLAG, SET_IN_A_CLASS, CACHED_FUNCTION], ids=["flag", "set", "cache"])
def test_a_module_may_remember_that_its_tables_exist(tmp_path, memory):
    assert_passed(check_source(tmp_path, TAGS + memory, KILL))


@pytest.mark.slow
def test_data_in_a_module_is_not_reset(tmp_path):
    with pytest.raises(ConfigError, match=r"global variable|module"):
        check_source(tmp_path, TAGS + STALE_CACHE, KILL)
