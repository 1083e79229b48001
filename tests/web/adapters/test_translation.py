"""Statements as Django and SQLAlchemy hand them to a driver, and what the twin executes in their place."""

import random
from uuid import UUID

import pytest

from fencepost.storage.sql.queries.parameters import parameter_columns
from fencepost.web.adapters.orms.result_columns import result_columns
from fencepost.web.data.translation import Swap, Translator

ADA, TWIN = UUID(int=1), UUID(int=2)
TRANSLATION = {
    "users.id": {"1": "2"},
    "users.email": {"ada@example.com": "adb@example.com"},
    "users.uuid": {str(ADA): str(TWIN)},
    "carts.user_id": {"1": "2"},
}


def translated(sql, parameters):
    return Translator(TRANSLATION, parameter_columns).parameters(sql, parameters)


@pytest.mark.parametrize(
    ("sql", "parameters", "expected"),
    [
        ('SELECT 1 FROM "carts" WHERE "carts"."id" = %s AND "carts"."user_id" = %s LIMIT %s', (1, 1, 1), (1, 2, 1)),
        ("SELECT 1 FROM users WHERE id IN (%s, %s) OR NOT (%s = id)", [3, 1, 1], [3, 2, 2]),
        ("SELECT 1 FROM users WHERE id = ANY(%s)", ([1, 3],), ([2, 3],)),
        ("SELECT 1 FROM users WHERE UPPER(email::text) = UPPER(%s)", ("ada@example.com",), ("adb@example.com",)),
        ("SELECT 1 FROM users u WHERE u.uuid = $2::UUID AND u.age = $1", (1, ADA), (1, TWIN)),
        ("SELECT 1 FROM users WHERE uuid = %(u)s::UUID", {"u": str(ADA)}, {"u": str(TWIN)}),
        ("SELECT 1 FROM users WHERE name LIKE '100%%s $1' AND id = %s", ("1",), ("2",)),
        ("SELECT 1 FROM users WHERE id = %s", (True,), (True,)),
        ("SELECT 1 FROM carts WHERE (id, user_id) IN ((%s, %s))", (1, 1), (1, 2)),
        (
            "SELECT (SELECT 1 FROM users U0 WHERE U0.id = %s), (SELECT 1 FROM shops U0 WHERE U0.id = %s) FROM carts",
            (1, 1),
            (2, 1),
        ),
        ("SELECT 1 FROM carts c WHERE EXISTS (SELECT 1 FROM shops WHERE c.user_id = %s AND id = %s)", (1, 1), (2, 1)),
        ("SELECT 1 FROM shops JOIN users ON users.id = %s WHERE shops.id = %s", (1, 1), (2, 1)),
        ("UPDATE carts SET user_id = %s, size = size + %s WHERE id = %s", (1, 1, 1), (2, 1, 1)),
        ("UPDATE carts SET user_id = (CASE WHEN (id = %s) THEN %s ELSE NULL END)::integer", (1, 1), (1, 2)),
        ("DELETE FROM carts WHERE carts.user_id <> %s", (1,), (2,)),
        ("INSERT INTO carts (size, user_id) VALUES (%s, %s), (%s, %s) RETURNING id", (1, 1, 1, 1), (1, 2, 1, 2)),
        ("INSERT INTO carts (size, user_id) SELECT %s, %s WHERE EXISTS (SELECT 0, %s)", (1, 1, 1), (1, 2, 1)),
        ("INSERT INTO carts (size, user_id) SELECT * FROM UNNEST((%s)::int[], (%s)::int[])", ([1], [1]), ([1], [2])),
        (
            "INSERT INTO carts (size, user_id) SELECT p0, p1 FROM (VALUES (%(a)s, %(b)s, 0)) v(p0, p1, n) ORDER BY n",
            {"a": 1, "b": 1},
            {"a": 1, "b": 2},
        ),
        ("/* a comment */ SELECT 1 FROM users WHERE id = %s", (1,), (2,)),
        ("SELECT FROM WHERE ) id = %s", (1,), (1,)),
        ("CALL refresh(%s)", (1,), (1,)),
        ("SELECT 1", None, None),
    ],
)
def test_a_value_is_translated_by_its_column(sql, parameters, expected):
    assert repr(translated(sql, parameters)) == repr(expected)  # also compares the types


@pytest.mark.parametrize(
    ("sql", "names", "row", "expected"),
    [
        ("SELECT c.id, c.user_id, users.id FROM carts c, users WHERE a = %s", "id user_id id", (2, 2, 1), (2, 1, 2)),
        ("SELECT x.a AS b, x.n FROM (SELECT id AS a, 2 AS n FROM users LIMIT %(n)s) x", "b n", (2, 2), (1, 2)),
        ("SELECT * FROM carts WHERE size = $1", "size user_id", (2, 2), (2, 1)),
        ("(SELECT id FROM users) UNION (SELECT id FROM users)", "id", (2,), (1,)),
        ("UPDATE carts SET size = 2 RETURNING carts.size, carts.user_id", "size user_id", (2, 2), (2, 1)),
        ("INSERT INTO carts (size) VALUES (2) RETURNING user_id", "user_id", (2,), (1,)),
        ("SELECT count(id), email FROM users", "count email", (2, "ada@example.com"), (2, "ada@example.com")),
        ("SELECT FROM WHERE )", "id", (2,), (2,)),
    ],
)
def test_a_swap_exchanges_the_two_users_in_results(sql, names, row, expected):
    swap = Swap(TRANSLATION, {column: TRANSLATION[column] for column in ("users.id", "carts.user_id")})
    translator = Translator(swap, parameter_columns)
    assert translator.row(row, lambda: result_columns(sql, names.split())) == expected
    assert translator.parameters("SELECT 1 FROM users WHERE id IN (%s, %s)", (1, 2)) == (2, 1)


def test_a_statement_without_any_value_of_the_user_is_not_parsed():
    translator = Translator(TRANSLATION, pytest.fail)
    assert translator.parameters("SELECT 1 FROM users WHERE id = %s", (2, "x", object)) == (2, "x", object)


@pytest.mark.parametrize("style", ["%s", "%(p{index})s", "${number}"])
def test_only_the_keys_of_the_user_change_in_a_random_condition(style):
    generator = random.Random(style)
    forms = ["{c} = {p}", "{p} = {c}", "{c} IN (7, {p})", "NOT ({c} = ({p})::int)", "{c} IS DISTINCT FROM {p}"]
    columns = {"u.id": True, "carts.user_id": True, "user_id": True, "carts.id": False, "u.age": False}
    for _ in range(50):
        chosen = generator.choices(list(columns), k=generator.randint(1, 6))
        values = [generator.randint(1, 3) for _ in chosen]
        conditions = [
            generator.choice(forms).format(c=column, p=style.format(index=index, number=index + 1))
            for index, column in enumerate(chosen)
        ]
        sql = f"SELECT 1 FROM carts, users AS u WHERE {generator.choice([' AND ', ' OR ']).join(conditions)}"
        expected = [
            2 if columns[column] and value == 1 else value for column, value in zip(chosen, values, strict=True)
        ]
        if "(" in style:
            values, expected = ({f"p{index}": value for index, value in enumerate(each)} for each in (values, expected))
        assert translated(sql, values) == expected, sql
        assert translated(sql, expected) == expected, sql
