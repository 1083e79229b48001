"""A timeline shows what matters of a statement."""

import pytest

from fencepost.findings.sql_text import abbreviated, outline, shown

COLUMNS = '"card"."id", "card"."code", "card"."owner_id", "card"."used"'


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        (f'SELECT {COLUMNS}\n  FROM "card" WHERE "card"."id" = 1', "SELECT ... FROM card WHERE card.id = 1"),
        ("select id, code from card", "select id, code from card"),
        ("""UPDATE "Card" SET "code" = '"a"' RETURNING id""", """UPDATE "Card" SET code = '"a"' RETURNING id"""),
    ],
)
def test_abbreviated(sql, expected):
    assert abbreviated(sql) == expected


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        (f'SELECT {COLUMNS} FROM "card" WHERE "card"."id" = 1 LIMIT 21', "SELECT ... FROM card WHERE id = 1"),
        ("SELECT a.x FROM a JOIN b ON a.x = b.x", "SELECT a.x FROM a JOIN b ON a.x = b.x"),
        ("INSERT INTO a VALUES ('b.c::d'::text) RETURNING a.id;", "INSERT INTO a VALUES ('b.c::d')"),
        ("UPDATE a SET at = NULL::TIMESTAMP(3) WITHOUT TIME ZONE", "UPDATE a SET at = NULL"),
        ("INSERT INTO a VALUES (1::NUMERIC(9, 2), '{}'::text[], 'b'::kind...)", "INSERT INTO a VALUES (1, '{}', 'b')"),
        ("DELETE FROM a WHERE at < '2027-01-01 00:00:00+00'", "DELETE FROM a WHERE at < '2027-01-01 0...'"),
    ],
)
def test_outline(sql, expected):
    assert outline(sql) == expected


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("UPDATE t SET due = 1700000000000000, pin = 'open sesame'", "1700000000000000, pin = '***'"),
        ("DELETE FROM productattributes WHERE id = 'abcdefghijklmnop'", "productattributes WHERE id = 'abcd...'"),
        ("SET lock 9944b09199c62bcf9418ad846dd0e4bb NX", "SET lock 9944... NX"),
    ],
)
def test_without_the_rows_a_statement_loses_its_secrets_but_no_name_or_number(statement, expected):
    assert shown(statement, width=200).endswith(expected)
