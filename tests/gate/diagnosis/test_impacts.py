"""What an access reads and writes. An access that is not understood must not count as evidence."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.traces import Command, FileAction, FileOperation, Statement
from fencepost.gate.diagnosis.impacts import SCHEMA, Boundary, Impact, impact_of


def statement(sql):
    return Statement(sql, DataLayer.SQLITE)


@pytest.mark.parametrize(
    ("sql", "reads", "writes"),
    [
        ("SELECT n FROM counter", {"counter"}, set()),
        ('select * from "shop"."Orders" o join items i on i.id = o.id', {"orders", "items"}, set()),
        ("SELECT id FROM jobs FOR UPDATE SKIP LOCKED", {"jobs"}, set()),
        ("SELECT id FROM jobs FOR NO KEY UPDATE OF jobs", {"jobs"}, set()),
        ("INSERT OR REPLACE INTO t VALUES (1)", set(), {"t"}),
        ("INSERT INTO t VALUES (1) ON CONFLICT (k) DO UPDATE SET n = 2", set(), {"t"}),
        ("UPDATE OR IGNORE t SET n = (SELECT max(n) FROM u)", {"u"}, {"t"}),
        ("DELETE FROM t WHERE k = 'from u'", set(), {"t"}),
        ("WITH next AS (SELECT id FROM jobs) UPDATE jobs SET taken = true", set(), {"jobs"}),
        ("/* UPDATE u */ SELECT 1 FROM t -- DELETE FROM v", {"t"}, set()),
        ("SELECT name FROM sqlite_master", {SCHEMA}, set()),
        ('PRAGMA main.table_info("t")', {SCHEMA}, set()),
        ("PRAGMA user_version = 2", set(), {SCHEMA}),
        ("CREATE TABLE t (n)", set(), {SCHEMA}),
        ("CREATE TABLE IF NOT EXISTS t (n)", set(), set()),
        ("PRAGMA journal_mode = WAL", set(), set()),
        ("SELECT fetch_job(1)", set(), set()),
    ],
)
def test_the_tables_of_a_statement(sql, reads, writes):
    impact = impact_of(statement(sql))
    assert (impact.reads, impact.writes) == (reads, writes)


@pytest.mark.parametrize(
    ("sql", "boundary"),
    [
        ("begin immediate;", Boundary.BEGIN),
        ("START TRANSACTION ISOLATION LEVEL SERIALIZABLE", Boundary.BEGIN),
        ("END", Boundary.COMMIT),
        ("ROLLBACK", Boundary.ROLLBACK),
        ("ROLLBACK TO SAVEPOINT a", None),
        ("BEGIN; UPDATE t SET n = 1; COMMIT", None),
        ("BEGIN; UPDATE t SET n = 1", Boundary.BEGIN),
        ("UPDATE t SET n = 1; COMMIT;", Boundary.COMMIT),
    ],
)
def test_the_boundaries_of_a_transaction(sql, boundary):
    assert impact_of(statement(sql)).boundary is boundary


@pytest.mark.parametrize(
    ("access", "overwrites"),
    [
        (statement("UPDATE t SET n = 1"), True),
        (statement("INSERT OR REPLACE INTO t VALUES (1)"), True),
        (statement("INSERT INTO t VALUES (1)"), False),
        (Command(("set", "k", "1")), True),
        (Command(("INCR", "k")), False),
        (FileOperation(FileAction.RENAME, "data.tmp", "data"), True),
        (FileOperation(FileAction.APPEND, "data"), False),
    ],
)
def test_only_some_writes_can_lose_an_update(access, overwrites):
    impact = impact_of(access)
    assert impact.writes
    assert impact.overwrites is overwrites


@pytest.mark.parametrize(
    ("acquire", "release"),
    [
        (statement("SELECT pg_advisory_lock(1)"), statement("SELECT pg_advisory_unlock(1)")),
        (Command(("SET", "lock", "token", "nx")), Command(("DEL", "lock"))),
        (FileOperation(FileAction.CREATE, "data.lock"), FileOperation(FileAction.DELETE, "data.lock")),
    ],
)
def test_a_lock_is_acquired_and_released(acquire, release):
    assert impact_of(acquire).acquires in impact_of(release).releases


@pytest.mark.parametrize(
    "access",
    [Command(("BF.ADD", "filter", "a")), statement("SELECT next_id()"), statement("COPY t FROM STDIN")],
)
def test_an_access_that_is_not_understood_is_marked_as_unknown(access):
    assert impact_of(access) == Impact(is_unknown=True)


@given(st.text())
def test_a_string_literal_never_changes_the_impact(text):
    literal = "'" + f"; UPDATE u SET n = 1 {text}".replace("'", "''") + "'"
    assert impact_of(statement(f"SELECT 1 FROM t WHERE k = {literal}")) == Impact(reads=frozenset({"t"}))


@given(
    st.lists(st.sampled_from(["SELECT", "UPDATE", "FROM", "INTO", "BEGIN", "PRAGMA", "'", "--", "/*", ";", "t", ""]))
)
def test_any_text_can_be_scanned(words):
    impact = impact_of(statement(" ".join(words)))
    assert not impact.reads & impact.writes
