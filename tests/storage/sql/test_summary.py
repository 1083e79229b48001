"""The tables that a statement reads and writes, without a catalog."""

import pytest

from fencepost.storage.sql.dialects import POSTGRES, SQLITE
from fencepost.storage.sql.summary import summarize


def accesses_of(sql, dialect):
    return ", ".join(sorted(f"{verb} {name}".strip() for verb, name in summarize(sql, dialect).accesses))


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ('SELECT "a"."id" FROM "a" INNER JOIN "b" ON (1) FOR UPDATE OF "a"', "select a, select b"),
        ("SELECT count(*) FROM a WHERE note = '; DELETE FROM b' AND x = %(update)s", "select a"),
        ("SELECT (REPLACE(x, 'a', 'b')) FROM a", "select a"),
        ('/* view */ UPDATE "shop"."A b" SET x = (SELECT x FROM b)', "select b, update A b"),
        ("UPDATE ONLY Wallet SET x = %s", "update wallet"),
        ("DELETE FROM ONLY (shop.wallet)", "delete wallet"),
        ("INSERT INTO a (x) VALUES ($1) ON CONFLICT (x) DO UPDATE SET x = 2", "insert a"),
        ("WITH gone AS (DELETE FROM a RETURNING x) INSERT INTO b SELECT 1", "delete a, insert b"),
        ("WITH new AS ( -- first\nUPDATE a SET x = 1 RETURNING x) SELECT 1", "update a"),
        ("MERGE INTO a USING b ON a.x = b.x WHEN MATCHED THEN UPDATE SET x = 1", "merge a"),
        ("SET LOCAL lock_timeout = 1; DELETE FROM a", "delete a"),
        ("TRUNCATE TABLE ONLY a RESTART IDENTITY", "delete a"),
        ("TRUNCATE a, b", "unknown a"),
        ("CALL bank.spend(1)", "unknown spend"),
        ("DO $$ BEGIN UPDATE a SET x = 1; END $$", "unknown"),
        ("EXECUTE spend(1)", "unknown spend"),
        ("SELECT /* a /* nested */ comment */ 1", "unknown"),
        ('SAVEPOINT "s1"; LOCK TABLE a; CREATE TABLE b (x int)', ""),
    ],
)
def test_the_accesses_of_a_statement_of_postgres(sql, expected):
    assert accesses_of(sql, POSTGRES) == expected


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("INSERT OR IGNORE INTO a (x) VALUES (?)", "insert a"),
        ("INSERT OR REPLACE INTO [a] SELECT :x FROM `b`", "insert a, select b"),
        ("REPLACE INTO a VALUES (%s)", "replace a"),
        ("DELETE /* a /* b */ FROM a /* unterminated", "delete a"),
        ("PRAGMA table_info(a)", ""),
    ],
)
def test_the_accesses_of_a_statement_of_sqlite(sql, expected):
    assert accesses_of(sql, SQLITE) == expected


@pytest.mark.parametrize(
    ("sql", "overwrites"),
    [
        ("UPDATE a SET x = 1", True),
        ("INSERT OR REPLACE INTO a VALUES (1)", True),
        ("INSERT INTO a VALUES (1) ON CONFLICT (x) DO UPDATE SET y = 2", True),
        ("INSERT INTO a VALUES (1) ON CONFLICT DO NOTHING", False),
        ("DELETE FROM a WHERE x IN (SELECT x FROM b FOR UPDATE)", False),
    ],
)
def test_only_an_update_or_an_upsert_overwrites(sql, overwrites):
    assert summarize(sql, SQLITE).overwrites is overwrites
