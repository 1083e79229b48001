"""Consumers with a cursor, and relays that send a batch, in check files without a model."""

import pytest

from fencepost.gate.results import Check, Status
from tests.check_files import run_checks, write_check_file

pytestmark = [pytest.mark.integration, pytest.mark.slow]

LOG = """
import sqlite3
import fencepost
def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript("CREATE TABLE IF NOT EXISTS log (name, is_sent); CREATE TABLE IF NOT EXISTS done (name)")
    return db
def append(db, name: str): db.execute("INSERT INTO log VALUES (?, 0)", (name,))
def _unsent(db): return db.execute("SELECT rowid, name FROM log WHERE NOT is_sent LIMIT 2").fetchall()
def _mark(db, id): db.execute("UPDATE log SET is_sent = 1 WHERE rowid = ?", (id,))
"""
CONSUMER = """
def done(db): return db.execute("SELECT name FROM done").fetchall()
def names(db): return db.execute("SELECT name FROM log").fetchall()
def consume(db):
    for id, name in _unsent(db)[:1]:
        db.execute("BEGIN IMMEDIATE")
        db.execute("INSERT INTO done VALUES (?)", (name,))
        {}
"""
RELAY = """
def _send(name): pass
EFFECTS = [fencepost.at_least_once(_send)]
def log(db): return db.execute("SELECT * FROM log").fetchall()
def relay(db, limit=2):
    for id, name in (batch := _unsent(db)):
        {}
    return len(batch)
"""


def statuses(tmp_path, source, *checks):
    return [result.status for result in run_checks(write_check_file(tmp_path, LOG + source), *checks)]


@pytest.mark.parametrize(
    ("ending", "status"), [("_mark(db, id); db.commit()", Status.PASSED), ("db.commit(); _mark(db, id)", Status.FAILED)]
)
def test_a_writer_that_returns_nothing_reveals_a_cursor(ending, status, tmp_path):
    assert statuses(tmp_path, CONSUMER.format(ending), Check("kill", "consume")) == [status]


def test_a_relay_may_commit_after_each_item(tmp_path):
    checks = [Check(technique, "relay", effort=0.5) for technique in ("kill", "interleave", "interrupt")]
    assert statuses(tmp_path, RELAY.format("_send(name); _mark(db, id)"), *checks) == [Status.PASSED] * 3


@pytest.mark.parametrize(
    "body",
    [
        "_mark(db, id); _send(name)",
        "_send(name); _mark(db, id); _mark(db, id + 1)",
        "_send(name); db.execute('UPDATE log SET name = name || name WHERE rowid = ?', (id,)); _mark(db, id)",
    ],
    ids=["marks first", "marks ahead", "commits twice for an item"],
)
def test_a_relay_that_cannot_be_resumed_fails(body, tmp_path):
    assert statuses(tmp_path, RELAY.format(body), Check("kill", "relay")) == [Status.FAILED]
