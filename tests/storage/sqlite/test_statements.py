import random
import sqlite3
from contextlib import closing

import pytest

from fencepost.storage.sqlite.statements import StatementKind, classify, with_literals


@pytest.mark.parametrize(
    ("sql", "kind"),
    [
        ("/* COMMIT */ -- DELETE\n select * from t", StatementKind.READ),
        ("SELECT 'FROM', last_insert_rowid()", StatementKind.LOCAL),
        ("SELECT 1 IN t", StatementKind.READ),
        ("WITH a AS (SELECT 1) SELECT * FROM a", StatementKind.READ),
        ("WITH a AS (SELECT 1) DELETE FROM t", StatementKind.MAY_WRITE),
        ("replace into t values (1)", StatementKind.WRITE),
        ("BEGIN DEFERRED TRANSACTION", StatementKind.LOCAL),
        ("begin immediate;", StatementKind.BEGIN_IMMEDIATE),
        ("END TRANSACTION", StatementKind.COMMIT),
        ("ROLLBACK TRANSACTION TO SAVEPOINT a", StatementKind.LOCAL),
        ("PRAGMA main.user_version", StatementKind.READ),
        ("PRAGMA \"user_version\"('3')", StatementKind.MAY_WRITE),
        ("PRAGMA user_version = -1", StatementKind.MAY_WRITE),
        ("PRAGMA table_info(t)", StatementKind.READ),
        ("PRAGMA", StatementKind.LOCAL),
        ("VACUUM", StatementKind.OPAQUE),
    ],
)
def test_the_kind_of_a_statement(sql, kind):
    assert classify(sql).kind is kind


VALUES = (None, True, 0, -7, -(2**63), 2**63 - 1, -1.5, 1e300, "", "it's ?", "-- :a", b"", b"\0'")
EXPRESSIONS = ("{}", "1-{}", "'?' || {}", "/* ? */ {}", "{} IS NULL", 'typeof({}) AS "?"', "CASE WHEN 1 THEN{}END")


@pytest.mark.parametrize("seed", range(4))
def test_a_statement_with_literals_has_the_result_of_one_with_parameters(seed):
    generator = random.Random(seed)
    with closing(sqlite3.connect(":memory:")) as connection:
        for _ in range(100):
            values = generator.choices(VALUES, k=3)
            names = generator.choice([("?", "?", "?"), ("?2", "?", "?1"), (":a", "@b", ":a")])
            parameters = dict(zip("ab", values, strict=False)) if ":a" in names else values
            sql = "SELECT " + ", ".join(generator.choice(EXPRESSIONS).format(name) for name in names)
            sql = sql.replace(":aEND", ":a END").replace("@bEND", "@b END")
            expected = connection.execute(sql, parameters).fetchall()
            assert connection.execute(with_literals(sql, parameters)).fetchall() == expected, sql


@pytest.mark.parametrize("value", [object(), float("nan"), "x" * 1000, "\0", 2**70])
def test_a_value_without_a_short_literal_remains_a_placeholder(value):
    assert with_literals("SELECT ?, ?", [value, 1]) == "SELECT ?, 1"
