"""Compares the analysis of random statements with what SQLite really does with them."""

import contextlib
import random
import re
import sqlite3
from collections import Counter

import pytest

from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.catalog import Catalog, Column, ForeignKey, Table, UniqueKey
from fencepost.storage.sql.dialects import SQLITE
from tests.storage.sql.shop import integer, shop_analyzer, text

SCHEMA = """
PRAGMA foreign_keys = ON;
CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, s TEXT UNIQUE, c TEXT COLLATE NOCASE);
CREATE TABLE u (id INTEGER PRIMARY KEY, n INTEGER REFERENCES t ON DELETE SET NULL ON UPDATE CASCADE, s TEXT, c);
INSERT INTO t VALUES (1, 1, 'a', 'a'), (2, 1, '1', 'A'), (3, 2, 'A', 'b'), (4, NULL, NULL, NULL);
INSERT INTO u VALUES (1, 2, 'a', 1), (2, 1, '1', '1'), (3, 1, '01', 'a'), (5, NULL, 'b', NULL);
"""
COLUMNS = (integer("id", "rowid"), integer("n"), text("s"), Column("c"))
CATALOG = Catalog(
    SQLITE,
    {
        "t": Table(name="t", columns=COLUMNS, unique_keys=(UniqueKey(("id",)), UniqueKey(("s",)))),
        "u": Table(
            name="u",
            columns=COLUMNS,
            unique_keys=(UniqueKey(("id",)),),
            foreign_keys=(ForeignKey(("n",), "t", ("id",)),),
        ),
    },
)

GRAMMAR = {
    "COLUMN": ("id", "id", "n", "n", "s", '"S"', "c"),
    "REFERENCE": ("COLUMN", "COLUMN", "TABLE.COLUMN", "TABLE.COLUMN", "(COLUMN)", "CAST(COLUMN AS TEXT)"),
    "TABLE": ("t", "u"),
    "VALUE": (
        *("1", "1", "2", "3", "5", "'a'", "'a'", "'A'", "'1'", "'01'", "01", "1.0", "NULL", "(2)", "1 + 1"),
        *("'a' COLLATE NOCASE", "CAST(1.5 AS INTEGER)", "CAST('1' AS INTEGER)", "CAST(1 AS TEXT)"),
    ),
    "TEST": (
        *("REFERENCE = VALUE",) * 8,
        *("VALUE = REFERENCE", "REFERENCE IN (VALUE, VALUE)", "REFERENCE NOT IN (VALUE)", "REFERENCE IS NULL"),
        *("REFERENCE = REFERENCE", "REFERENCE > VALUE", "TEST AND TEST", "TEST AND TEST", "TEST OR TEST", "(TEST)"),
        *("NOT TEST", "TEST = 0", "TEST IS NOT TRUE", "REFERENCE BETWEEN VALUE AND TEST"),
        *("EXISTS (SELECT 1 FROM TABLE WHERE TEST)", "REFERENCE IN (SELECT COLUMN FROM TABLE WHERE TEST)"),
    ),
    "JOINED": (
        *("TABLE", "TABLE", "t AS u", "t, u", "t LEFT JOIN u ON TEST", "u LEFT JOIN t USING (id)"),
        *("t AS u JOIN u AS t ON TEST", "(SELECT n AS id, id AS n, s, c FROM TABLE WHERE TEST) AS t"),
    ),
    "QUERY": ("SELECT * FROM JOINED WHERE TEST",),
    "WRITE": (
        "UPDATE TABLE SET COLUMN = VALUE WHERE TEST",
        "UPDATE TABLE SET COLUMN = VALUE, COLUMN = COLUMN WHERE TEST",
        "DELETE FROM TABLE WHERE TEST",
        "INSERT INTO TABLE (COLUMN, COLUMN) VALUES (VALUE, VALUE)",
        "REPLACE INTO TABLE VALUES (VALUE, VALUE, VALUE, VALUE)",
        "INSERT INTO t (id, s) VALUES (VALUE, VALUE) ON CONFLICT (COLUMN) DO UPDATE SET COLUMN = VALUE",
    ),
}


def expand(symbol, generator):
    return re.sub(
        "|".join(rf"\b{name}\b" for name in GRAMMAR),
        lambda m: expand(generator.choice(GRAMMAR[m[0]]), generator),
        symbol,
    )


@pytest.fixture
def connection():
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(SCHEMA)
        yield connection


def rows_of(connection):
    return {(table, row) for table in CATALOG.tables for row in connection.execute(f"SELECT * FROM {table}")}


def is_covered(table, row, regions):
    values = {column.name: "NULL" if value is None else repr(value) for column, value in zip(COLUMNS, row, strict=True)}
    return any(region.name == table and region.where <= values.items() for region in regions)


def valid_statements(symbol, connection, count):
    """Yield random statements that SQLite has executed, with their effects and results. Undo each afterwards."""
    analyzer = Analyzer(CATALOG)
    generator = random.Random(1)
    while count:
        sql = expand(symbol, generator)
        try:
            result = connection.execute(sql).fetchall()
        except sqlite3.Error:
            result = None
        if result is not None and not (effects := analyzer.effects(sql)).is_opaque:
            count -= 1
            yield sql, effects, result
        connection.rollback()


def test_a_query_depends_on_no_row_outside_of_its_reads(connection):
    connection.execute("PRAGMA foreign_keys = OFF")
    rows = rows_of(connection)
    narrowed = 0
    for sql, effects, result in valid_statements("QUERY", connection, 600):
        for table, row in rows:
            if not is_covered(table, row, effects.reads):
                connection.execute(f"DELETE FROM {table} WHERE id = ?", row[:1])
        assert Counter(connection.execute(sql)) == Counter(result), sql
        narrowed += any(region.where for region in effects.reads)
    assert narrowed > 50


def test_a_write_changes_no_row_outside_of_its_writes(connection):
    rows = rows_of(connection)
    changes = 0
    for sql, effects, _ in valid_statements("WRITE", connection, 600):
        for table, row in rows ^ rows_of(connection):
            assert is_covered(table, row, effects.writes), sql
            changes += 1
    assert changes > 300


def test_garbled_sql_neither_raises_nor_logs(caplog):
    analyzer = shop_analyzer()
    generator = random.Random(1)
    noise = (
        "'",
        '"',
        "$$",
        "/*",
        "--",
        ";",
        "(",
        ")",
        "\\",
        "\0",
        "é",
        "FOR",
        "SET",
        "CREATE INDEX",
        "DECLARE",
        "SHOW",
    )
    opaque = 0
    for _ in range(500):
        words = re.sub(r"\b[tu]\b", "item", expand(generator.choice(["QUERY", "WRITE"]), generator)).split()
        words[generator.randrange(len(words))] = generator.choice(noise)
        opaque += analyzer.effects(" ".join(words)).is_opaque
    assert opaque > 250
    assert not caplog.records
