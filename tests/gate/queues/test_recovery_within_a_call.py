"""``open`` must leave the work of a call alone, even if that call claims and finishes it."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

SQL = """
def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS letters (name text PRIMARY KEY, state text)")
    con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")
    return con
def add(con): con.execute("INSERT INTO letters VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def send(con):
    if con.execute("UPDATE letters SET state = 'sending' WHERE state = 'new'").rowcount:
        con.execute("UPDATE letters SET state = 'sent'")
        return "a"
"""
SQLITE = f"import sqlite3\ndef _connect(path): return sqlite3.connect(path, isolation_level=None)\n{SQL}"
POSTGRES = f"import psycopg\ndef _connect(url): return psycopg.connect(url, autocommit=True)\n{SQL}"
REDIS = """
import redis
def open(url):
    outbox = redis.Redis.from_url(url)
    while outbox.rpoplpush("sending", "new"): pass
    return outbox
def add(outbox): outbox.lpush("new", "a")
def send(outbox):
    if letter := outbox.rpoplpush("new", "sending"):
        outbox.lrem("sending", 1, letter)
        return letter
"""
FILES = """
import os, pathlib, uuid
def open(path):
    folder = pathlib.Path(path)
    folder.mkdir(exist_ok=True)
    for leftover in folder.glob("*.tmp"):
        leftover.unlink(missing_ok=True)
    return folder
def send(folder):
    draft = folder / f"{uuid.uuid4().hex}.tmp"
    draft.write_text("a")
    os.replace(draft, folder / "letter")
def is_sent(folder): return (folder / "letter").exists()
"""
IN_ONE_TRANSACTION = (
    replace_once(
        replace_once(SQLITE, ", isolation_level=None", ""), "    return con\n", "    con.commit()\n    return con\n"
    )
    + """
def _committing(operation):
    def call(con):
        with con: return operation(con)
    return call
add = _committing(add)
send = _committing(send)
"""
)
SEND = Check("interleave", "send", seed=1, effort=0.1)


@pytest.mark.parametrize("source", [SQLITE, POSTGRES, REDIS, FILES], ids=["SQLite", "PostgreSQL", "Redis", "files"])
def test_a_process_that_starts_meanwhile_takes_the_work_away(tmp_path, source):
    result = check_source(tmp_path, source, SEND)
    assert result.status is Status.FAILED, result.message
    assert result.finding.diagnostic.kind is Kind.EARLY_RECOVERY
    assert result.finding.diagnostic.location.function == "open"
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail


def test_open_may_wait_for_the_transaction_of_the_call(tmp_path):
    result = check_source(tmp_path, IN_ONE_TRANSACTION, SEND)
    assert_passed(result)
    assert (("open", "send"), ("send",)) in [race.workload for race in result.explored]


def test_an_open_that_fails_beside_the_call_is_reproduced(tmp_path):
    source = replace_once(
        SQLITE,
        """con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")""",
        """assert not con.execute("SELECT 1 FROM letters WHERE state = 'sending'").fetchall()""",
    )
    result = check_source(tmp_path, source, SEND)
    assert result.status is Status.FAILED, result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail


def test_an_open_that_only_creates_tables_is_not_raced(tmp_path):
    source = replace_once(SQLITE, """con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")""", "")
    result = check_source(tmp_path, source, SEND)
    assert_passed(result)
    assert not [race for race in result.explored if ("open", "send") in race.workload]
