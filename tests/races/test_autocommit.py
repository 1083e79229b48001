"""In autocommit mode, another actor can run between a write and its commit. Otherwise, ``race`` says so."""

import asyncpg
import pytest

import fencepost
from tests.races.clients import postgres_clients

pytestmark = pytest.mark.slow

ADD_TAG = "INSERT INTO tag SELECT 'red' WHERE NOT EXISTS (SELECT FROM tag)"
SCHEMA = f"""
CREATE TABLE tag (name text);
CREATE TABLE entry (id serial, who text);
CREATE PROCEDURE add_tag() LANGUAGE plpgsql AS $$ BEGIN {ADD_TAG}; END $$;
CREATE PROCEDURE add_and_commit() LANGUAGE plpgsql AS $$ BEGIN {ADD_TAG}; COMMIT; END $$;
CREATE PROCEDURE delegate() LANGUAGE plpgsql AS $$ BEGIN CALL add_and_commit(); END $$;
"""
WRITES = {
    "merge": "MERGE INTO tag USING (SELECT 1) AS one ON true WHEN NOT MATCHED THEN INSERT VALUES ('red')",
    "call": "CALL public.add_tag()",
    "do": f"DO $$ BEGIN {ADD_TAG}; END $$",
    "execute": "EXECUTE add_tag",
    "script": f"SET LOCAL work_mem = '8MB'; {ADD_TAG}; SELECT 1",
}


@pytest.fixture(scope="module")
def url():
    with fencepost.postgres() as url:
        yield url


@pytest.fixture(scope="module")
def clients(url):
    with postgres_clients(url) as clients:
        clients.own(SCHEMA)
        for client in clients.of_actors:
            client.connection.prepare_threshold = None  # psycopg would deallocate all statements after a rollback
            client(f"PREPARE add_tag AS {ADD_TAG}")
        yield clients


@pytest.mark.parametrize("sql", WRITES.values(), ids=WRITES)
def test_two_writes_overlap(clients, sql):
    with pytest.raises(fencepost.RaceFound, match="COMMIT -- automatic"):
        clients.race(lambda db, _who: db(sql))


@pytest.mark.usefixtures("clients")
def test_two_prepared_calls_overlap(url):
    async def add_tag():
        connection = await asyncpg.connect(url)
        await connection.fetch(WRITES["call"])
        await connection.close()

    with pytest.raises(fencepost.RaceFound, match="COMMIT -- automatic"):
        fencepost.race(add_tag, add_tag)


def test_a_copy_may_commit_after_one_with_a_later_id(clients):
    def append(db, who):
        with db.connection.cursor().copy("COPY entry (who) FROM STDIN") as copy:
            copy.write_row([who])
        return db.value("SELECT max(id) - min(id) + 1 = count(*) AND min(id) % 10 = 1 FROM entry")

    with pytest.raises(fencepost.RaceFound, match="COMMIT -- automatic"):
        clients.race(append)


def test_a_lock_protects_a_script(clients):
    assert clients.race(lambda db, _who: db(f"SELECT pg_advisory_xact_lock(1); {ADD_TAG}")).complete


@pytest.mark.parametrize(
    "sql",
    ["CALL add_and_commit()", "CALL delegate()", f"DO $$ BEGIN {ADD_TAG}; COMMIT; END $$", f"BEGIN; {ADD_TAG}; END"],
)
def test_a_statement_that_commits_by_itself_is_not_explored(clients, sql):
    with pytest.raises(fencepost.Inconclusive, match=r"not complete: .* possibly commits by itself") as raised:
        clients.race(lambda db, _who: db(sql))
    assert sql[:10] in str(raised.value)
    report = clients.race(lambda db, _who: db(sql), unchecked=["hidden-commit"])
    assert not report.complete
    assert report.preemption_bound is None
    assert "budget" not in str(report)


def test_within_a_transaction_a_procedure_hides_no_commit(clients):
    def add_tag(db, _who):
        with db.transaction():
            db("LOCK tag")
            db("DO $$ BEGIN CALL add_tag(); END $$")

    assert clients.race(add_tag).complete
