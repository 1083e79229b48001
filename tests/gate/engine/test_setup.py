"""``@fencepost.setup`` runs once and without faults, and everything else starts from what it has stored."""

import re
from dataclasses import replace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import write_check_file
from tests.gate.techniques.support import assert_passed, check_source, difference, run_reproducer

pytestmark = pytest.mark.slow

RACE = Check("interleave", "buy", effort=0.1)

SEED = """
@fencepost.setup
def seed(path):
    con = open(path)
    con.execute("CREATE TABLE stock (n)")
    con.execute("INSERT INTO stock VALUES (2)")
"""

SHOP = """
import pathlib, sqlite3, sys
import fencepost
def open(path): return sqlite3.connect(path, isolation_level=None)
def left(con): return con.execute("SELECT n FROM stock").fetchone()[0]
def buy(con): return con.execute("UPDATE stock SET n = n - 1 WHERE n > 0").rowcount
"""

RACY_WITH_EFFECTS = """
import sqlite3
from fencepost import setup
def _mail(): raise SystemExit("really sent")
EFFECTS = [_mail]
@setup
def seed(path):
    open(path).executescript("CREATE TABLE stock (n); INSERT INTO stock VALUES (1)")
    _mail()
def open(path): return sqlite3.connect(path, isolation_level=None)
def left(con): return con.execute("SELECT n FROM stock").fetchone()[0]
def buy(con):
    if left(con):
        con.execute("UPDATE stock SET n = 0")
        _mail()
"""

RACY_ON_POSTGRES = """
import os
import asyncpg, psycopg, fencepost
@fencepost.setup
async def seed():
    con = await asyncpg.connect(os.environ["DATABASE_URL"])
    await con.execute("CREATE TABLE stock (n int, since timestamptz DEFAULT now())")
    await con.execute("INSERT INTO stock VALUES (7)")
def open(url): return psycopg.connect(url, autocommit=True)
def left(con):
    return con.execute("SELECT n FROM stock WHERE now() BETWEEN since AND since + '1 hour'").fetchone()[0]
def buy(con): con.execute("UPDATE stock SET n = %s", [left(con) - 1])
"""

RACY_ON_REDIS = """
import redis, fencepost
@fencepost.setup
def seed(url): open(url).set("stock", 7, ex=3600)
def open(url): return redis.Redis.from_url(url)
def left(shop): return int(shop.get("stock"))
def buy(shop): shop.set("stock", left(shop) - 1)
"""


def test_it_runs_once_and_no_fault_reaches_it(tmp_path):
    runs = tmp_path / "runs"
    counts_runs = f"    with pathlib.Path({str(runs)!r}).open('a') as log: log.write('run ')\n"
    with Runner(write_check_file(tmp_path, SHOP + SEED + counts_runs)) as runner:
        assert "seed" not in {check.part for check in runner.checks}
        on_new_storage = [check for check in runner.checks if check.part == "open" or check.technique == "power_cut"]
        assert {check.technique for check in on_new_storage} == {"kill", "power_cut", "syscalls"}
        for check in [*on_new_storage, Check("crowd", "1")]:
            assert_passed(runner.run(replace(check, effort=0.2)))
    assert runs.read_text() == "run "


@pytest.mark.parametrize("source", [RACY_ON_POSTGRES, RACY_ON_REDIS], ids=["postgres", "redis"])
def test_data_on_a_server_is_current_in_checks_and_reproducers(tmp_path, source):
    result = check_source(tmp_path, source, RACE)
    assert re.fullmatch(
        r"left\(\) returned \d; every sequential order with the results above gives \d", difference(result)
    )
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_its_effects_are_stubbed_and_not_counted(tmp_path):
    result = check_source(tmp_path, RACY_WITH_EFFECTS, RACE)
    assert result.status is Status.FAILED
    assert result.finding.reproduction is Reproduction.CONFIRMED
    assert run_reproducer(tmp_path, result).stdout.count("effect: _mail()") == 2


def test_an_exception_is_shown_with_its_traceback(tmp_path):
    path = write_check_file(tmp_path, SHOP + SEED + "    con.execute('DROP TABLE typo')\n")
    with pytest.raises(ConfigError) as caught, Runner(path):
        pass
    assert str(caught.value).endswith(
        "mine.py:13: the setup function seed() raised OperationalError: no such table: typo"
    )
    assert caught.value.program[:2] == ["Traceback (most recent call last):", f'  File "{path}", line 13, in seed']


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (SHOP + SEED + SEED.replace("seed", "more"), r"both seed\(\) and more\(\) have @fencepost.setup"),
        (SHOP + SEED.replace("(path):", "():"), "has no parameter for the path of the storage"),
        (SHOP + SEED.replace("(path):", "(path, size):"), "has too many parameters"),
        (SHOP + SEED + "    yield\n", "is a generator"),
        (SHOP + SEED + "    __import__('os')._exit(0)\n", "exits the process"),
        (SHOP + "@fencepost.setup\ndef seed(path): pass\n", "stores nothing"),
        (SHOP.replace("def open", "@fencepost.setup\ndef open"), r"open\(\) cannot have @fencepost.setup"),
        (SHOP + "@fencepost.setup\nclass Seed: pass\n", "belongs directly above a def"),
        ("import fencepost\ndef worker(): pass\n" + SEED, r"create the tables in make\(\) instead"),
    ],
    ids=["two", "no path", "parameters", "generator", "exit", "nothing", "open", "class", "worker"],
)
def test_a_mistake_is_explained(tmp_path, source, message):
    with pytest.raises(ConfigError, match=message), Runner(write_check_file(tmp_path, source)):
        pass
