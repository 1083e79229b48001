"""An export of all that is newer than its mark loses a row that commits late, whichever actor is named first."""

import datetime as dt

import pytest

import fencepost
from tests.races.clients import postgres_clients

pytestmark = pytest.mark.slow

SCHEMA = """
CREATE TABLE event (id int, created timestamptz DEFAULT now());
CREATE TABLE sync AS SELECT timestamptz '2000-01-01' AS since, 0 AS exported;
CREATE TABLE account (id int PRIMARY KEY, created timestamptz, updated timestamptz);
INSERT INTO account VALUES (1), (2);
CREATE FUNCTION publish() RETURNS void LANGUAGE sql AS 'INSERT INTO event VALUES (1)';
"""
PENDING = "(SELECT count(*) FROM event WHERE created > since)"


@pytest.fixture(scope="module")
def clients():
    with fencepost.postgres() as url, postgres_clients(url) as clients:
        clients.own(SCHEMA)
        yield clients


def python_time():
    return f"'{dt.datetime.now(dt.UTC)}'"


def sending(sql):
    return lambda db, _who: db(sql.format(now=python_time()))


def after_a_read(sql):
    def handler(db, _who):
        with db.transaction():
            db("SELECT id FROM account")
            db(sql)

    return handler


def export_with(now):
    return f"UPDATE sync SET exported = exported + {PENDING}, since = {now}"


def export_through_python(db, _who):
    since, now = db("SELECT since, now() FROM sync")[0]
    count = db.value(f"SELECT count(*) FROM event WHERE created > '{since}' AND created <= '{now}'")
    db(f"UPDATE sync SET exported = exported + {count}, since = '{now}'")


PAIRS = {
    "a default": (sending("INSERT INTO event VALUES (1)"), sending(export_with("now()"))),
    "calls": (sending("INSERT INTO event SELECT 1, clock_timestamp()"), sending(export_with("CURRENT_TIMESTAMP"))),
    "transactions": (after_a_read("INSERT INTO event VALUES (1, DEFAULT)"), after_a_read(export_with("now()"))),
    "a function": (after_a_read("SELECT publish()"), after_a_read(export_with("now()"))),
    "a time that is read first": (sending("INSERT INTO event VALUES (1)"), export_through_python),
    "Python's clock": (sending("INSERT INTO event VALUES (1, {now})"), sending(export_with("{now}"))),
}


@pytest.mark.parametrize(("publish", "export"), PAIRS.values(), ids=PAIRS)
def test_a_mark_misses_a_late_commit(clients, publish, export):
    def loses_no_event():
        return clients.own.value(f"SELECT exported + {PENDING} FROM sync") >= 1

    for actors in [(publish, export), (export, publish)]:
        with pytest.raises(fencepost.RaceFound):
            clients.race(*actors, check=loses_no_event)


def test_saves_that_write_a_time_by_which_others_sort_do_not_race(clients):
    def save(db, who):
        key = 1 if who == "ann" else 2
        db("SELECT id FROM event ORDER BY created")
        for _ in range(3):
            db(f"UPDATE account SET created = '2000-01-01', updated = {python_time()} WHERE id = {key}")
        db(f"SELECT id FROM account WHERE id = {key} ORDER BY created")

    assert clients.race(save, check=lambda: True).schedules == 1
