"""A mask does not silently hide a lost update."""

import base64
import itertools
import time
from random import Random

import pytest

import fencepost
from tests.races.clients import sqlite_clients

pytestmark = pytest.mark.slow

SEED = """
CREATE TABLE member (id INTEGER PRIMARY KEY, name TEXT UNIQUE, Note TEXT);
INSERT INTO member VALUES (1, 'ann', ''), (2, 'bob', '');
"""
READ = "SELECT note FROM member WHERE id = 1"


@pytest.fixture
def clients(tmp_path):
    with sqlite_clients(tmp_path / "club.db") as clients:
        clients.own.connection.executescript(SEED)
        yield clients


@pytest.fixture
def token():
    random = Random(0)
    return lambda size=12: random.randbytes(size).hex()


def write(db, note, where="id = 1"):
    return db.value(f"UPDATE member SET note = '{note}' WHERE {where}")


@pytest.mark.parametrize(("separator", "sizes"), [("|", [12]), (",", [2]), ("", [2]), ("|", range(5, 12))])
def test_an_entry_that_is_lost_from_a_text_is_found(clients, token, separator, sizes):
    size = itertools.cycle(sizes)

    def append(db, _who):
        write(db, db.value(READ) + separator + token(next(size)))

    with pytest.raises(fencepost.RaceFound, match=r"(?s)lost update.*\d separator"):
        clients.race(append)


@pytest.mark.parametrize("columns", ["note", "*"])
def test_a_lost_update_that_leaves_no_trace_gives_a_warning(clients, columns):
    def count(db, _who):
        note = db(f"SELECT {columns} FROM member WHERE name = 'ann'")[0][-1]
        number = int(base64.b64decode(note).partition(b":")[0] or 0)
        write(db, base64.b64encode(f"{number + 1}:{time.time_ns()}".encode()).decode())

    with pytest.warns(fencepost.RaceWarning, match="an update of member.Note may be lost"):
        clients.race(count)


def append_with_lock(db, _who, token):
    with db.transaction("IMMEDIATE"):
        write(db, f"{db.value(READ)}|{token}")


def append_in_the_update(db, _who, token):
    db(READ)
    db(f"UPDATE member SET note = note || '|{token}' WHERE id = 1")


def append_optimistically(db, _who, token):
    old = db.value(READ)
    while not write(db, f"{old}|{token}", where=f"id = 1 AND note = '{old}'"):
        old = db.value(READ)


def append_to_own_row(db, who, token):
    number, note = db(f"SELECT id, note FROM member WHERE name = '{who}'")[0]
    write(db, f"{note}|{token}", where=f"id = {number}")


def replace_without_reading(db, _who, token):
    db("SELECT name, count(*) FROM member WHERE id = 1 AND note IS NOT NULL")
    write(db, token)


@pytest.mark.parametrize(
    "handler",
    [append_with_lock, append_in_the_update, append_optimistically, append_to_own_row, replace_without_reading],
)
def test_correct_code_gives_no_warning(clients, token, handler):
    report = clients.race(lambda db, who: handler(db, who, token()))
    assert (report.complete, report.warnings) == (True, ())


def test_a_length_that_is_unusual_only_once_raises_no_alarm(clients, token):
    calls = itertools.count()

    def replace(db, who):
        replace_without_reading(db, who, token(11 if next(calls) in (8, 9) else 12))  # the serial orders take eight

    assert clients.race(replace).complete
