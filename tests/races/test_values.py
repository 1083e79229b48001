import sqlite3
from contextlib import closing
from dataclasses import dataclass
from decimal import Decimal
from types import SimpleNamespace
from uuid import UUID

import httpx
import pytest
import sqlalchemy.orm
import starlette.exceptions
import starlette.responses
import werkzeug.utils

from fencepost.races.values import Leaf, error_text, leaves_of, raised_text


@dataclass(slots=True)
class Receipt:
    total: Decimal


class Private:
    def __init__(self):
        self._count = 2


class Slotted:
    __slots__ = ("_cache", "count", "unset")

    def __init__(self):
        self._cache = object()
        self.count = 2


class RowWithRepeatedName(list):
    def keys(self):
        return ["count"]

    def items(self):
        return [("count", self[-1])]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (None, {"": "None"}),
        ([], {"": "[]"}),
        ({"b": [1, 2], "a": "x"}, {".a": "x", ".b[0]": "1", ".b[1]": "2"}),
        ({"y", "x"}, {"[0]": "x", "[1]": "y"}),
        (b'{"price": 1.10}', {".price": "1.10"}),
        ("[not JSON", {"": "[not JSON"}),
        (Receipt(Decimal("1.50")), {".total": "1.50"}),
        (SimpleNamespace(name="ann", _state=object()), {".name": "ann"}),
        (Private(), {"._count": "2"}),
        (RowWithRepeatedName([1, 2]), {"[0]": "1", "[1]": "2"}),
        (Slotted(), {".count": "2"}),
        (UUID(int=1), {"": "00000000-0000-0000-0000-000000000001"}),
        (
            SimpleNamespace(status_code=409, content=b"sold", request=object()),
            {".status_code": "409", ".content": "sold"},
        ),
        ([KeyError("k")], {"[0]": "KeyError: 'k'"}),
    ],
)
def test_a_value_is_taken_apart(value, expected):
    assert leaves_of(value) == tuple(Leaf(path, text) for path, text in expected.items())


def test_a_key_that_is_no_name_is_a_leaf():
    assert leaves_of({700000001: "x"}) == (Leaf("[0][0]", "700000001", is_key=True), Leaf("[0][1]", "x"))


def redirect_of_httpx(url):
    return httpx.Response(302, headers={"Location": url})


@pytest.mark.parametrize("redirect", [starlette.responses.RedirectResponse, werkzeug.utils.redirect, redirect_of_httpx])
def test_the_target_of_a_redirect_is_a_part_of_it(redirect):
    assert leaves_of(redirect("/welcome?token=abc"))[-2:] == (
        Leaf(".location", "/welcome"),
        Leaf(".location_query.token[0]", "abc"),
    )


@pytest.mark.parametrize(
    "response",
    [
        httpx.Response(200, history=[redirect_of_httpx("/welcome")]),
        SimpleNamespace(status_code=200, content=b"", redirect_chain=[("/welcome", 302)]),
    ],
)
def test_so_is_that_of_a_redirect_that_was_followed(response):
    assert leaves_of(response)[-1] == Leaf(".followed[0]", "/welcome")


def test_so_is_that_of_a_redirect_that_is_raised():
    error = starlette.exceptions.HTTPException(303, headers={"Location": "/welcome"})
    assert raised_text(error) == "HTTPException: 303: See Other (/welcome)"


class Streamed:
    status_code = 200

    @property
    def content(self):
        raise RuntimeError("the body has not been read")


class Detached:
    def __init__(self):
        self.id = 1

    @property
    def status_code(self):
        raise RuntimeError("the session is closed")


def test_a_property_that_raises_does_not_end_the_race():
    assert leaves_of(Detached()) == (Leaf(".id", "1"),)
    assert leaves_of(Streamed()) == (Leaf("", "<Streamed>", is_opaque=True),)


def test_a_cycle_ends():
    value = [1]
    value.append(value)
    assert leaves_of(value) == (Leaf("[0]", "1"), Leaf("[1]", "..."))


def test_what_cannot_be_seen_is_marked():
    assert leaves_of(object()) == (Leaf("", "<object>", is_opaque=True),)
    with closing(sqlite3.connect(":memory:")) as connection:
        cursor = connection.execute("SELECT 1")
        assert leaves_of(cursor) == (Leaf("", "<Cursor>", is_opaque=True),)
        assert cursor.fetchall() == [(1,)]


def test_the_error_of_an_autoflush_has_the_message_of_the_database():
    class Base(sqlalchemy.orm.DeclarativeBase):
        pass

    class Tag(Base):
        __tablename__ = "tag"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        name = sqlalchemy.Column(sqlalchemy.Text, nullable=False)

    engine = sqlalchemy.create_engine("sqlite://")
    Base.metadata.create_all(engine)
    with sqlalchemy.orm.Session(engine) as session:
        session.add(Tag())
        with pytest.raises(sqlalchemy.exc.IntegrityError, match="autoflush") as raised:
            session.query(Tag).count()
    engine.dispose()
    assert error_text(raised.value) == "IntegrityError: (sqlite3.IntegrityError) NOT NULL constraint failed: tag.name"


@pytest.mark.parametrize("message", ["(no such card)", "(404) no such card (XMAS)\nTry another one."])
def test_other_parentheses_in_an_error_are_kept(message):
    assert error_text(ValueError(message)) == f"ValueError: {message.splitlines()[0]}"
