"""Whatever ends a race, the rows and the sequences are as before."""

import contextlib
import functools
import os
import signal
from dataclasses import replace

import psycopg
import pytest

import fencepost
from fencepost.base.errors import ConfigError
from fencepost.races.current import current_database
from fencepost.storage.database import GENERATED_IDS, UncommittedSeed
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.postgres import connection as own_connection
from fencepost.storage.postgres.database import PostgresDatabase
from fencepost.storage.postgres.saved_rows import SavedRows

pytestmark = pytest.mark.slow

VALUES = {
    "text": r"""E'it''s a \\ "quoted" 100% \n naïve 🦊 $1 %s'""",
    "bpchar": "'padded  '",
    "bytea": r"'\x00ff5c27'",
    "float8": "0.1::float8 + 0.2",
    "float4": "'-0'",
    "numeric": "'1.500'",
    "money": "12.34",
    "bool": "false",
    "bit varying": "'0101'",
    "timestamptz": "'2024-03-04 05:06:07.123456+09'",
    "date": "'0044-03-02 BC'",
    "interval": "'-1 year +2 days -03:00:00.5'",
    "json": """'{"b":  1, "b": 2}'""",
    "jsonb": "'null'",
    "inet": "'10.0.0.1'",
    "int[]": "'[2:3][1:1]={{1},{NULL}}'",
    "text[]": """ARRAY['NULL', NULL, '', '{,}']""",
    "tstzrange": "'[2024-01-01,)'",
    "tsvector": "'a:1B fox:2'",
    "point": "'(0.1,1e-300)'",
    "regclass": "'pg_class'",
    "pair": "ROW(NULL, NULL)",
    "mood": "'glad'",
}


def seed(database=None):
    return (database or current_database()).seed()


def dump(db, table):
    """Return the rows in their physical order, in the binary format, which Fencepost does not use."""
    with db.cursor().copy(f"COPY {table} TO STDOUT (FORMAT binary)") as copy:
        return b"".join(copy)


def position(db, sequence):
    return db.execute(f"SELECT last_value, is_called FROM {sequence}").fetchone()


def database_as(url, **changes):
    """Return the current database, but with another URL for Fencepost's own connection."""
    proxy = current_database()._proxy
    direct = replace(ServerURL.parse(url), port=proxy.upstream.port, **changes)
    return PostgresDatabase(proxy, functools.partial(own_connection.open_connection, direct, {}))


@pytest.fixture
def counter(db):
    db.execute("CREATE TABLE counter (id serial PRIMARY KEY, count int); INSERT INTO counter (count) VALUES (0)")
    before = dump(db, "counter"), position(db, "counter_id_seq")
    yield
    assert (dump(db, "counter"), position(db, "counter_id_seq")) == before


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "pg8000"])
def test_values_of_every_type_survive(db, driver, monkeypatch):
    monkeypatch.setattr(own_connection, "_LIBPQ_DRIVERS", () if driver == "pg8000" else (driver,))
    columns = ", ".join(f'"{kind}" {kind}' for kind in VALUES)
    db.execute(f"""
        CREATE TYPE pair AS (x int, y int); CREATE TYPE mood AS ENUM ('glad');
        CREATE TABLE sample (
            {columns}, id int GENERATED ALWAYS AS IDENTITY, next int GENERATED ALWAYS AS (id + 1) STORED
        );
        INSERT INTO sample VALUES ({", ".join(VALUES.values())}); INSERT INTO sample DEFAULT VALUES
    """)
    for setting in ("extra_float_digits = -3", "DateStyle = 'SQL, DMY'", "standard_conforming_strings = off"):
        db.execute(f"ALTER DATABASE {db.info.dbname} SET {setting}")
    before = dump(db, "sample")
    with seed() as state:
        db.execute("DELETE FROM sample")
        assert state.read(["sample"]) == {"sample": []}
        state.restore(["sample"])
        assert dump(db, "sample") == before


def test_tables_of_every_shape_are_restored(db):
    db.execute("""
        CREATE SCHEMA "other's"; CREATE TABLE "other's"."A ""b" ("c%" int); CREATE TABLE "A ""b" (d int);
        CREATE TABLE nothing ();
        CREATE TABLE whole (k int) PARTITION BY LIST (k); CREATE TABLE part PARTITION OF whole DEFAULT;
        CREATE TABLE base (k int); CREATE TABLE heir () INHERITS (base);
        CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE)
    """)
    tables = ['"other\'s"."A ""b"', '"A ""b"', "whole", "base", "heir", "parent", "child"]
    for table in tables:
        db.execute(f"INSERT INTO {table} VALUES (2), (1)")
    db.execute("INSERT INTO nothing DEFAULT VALUES")
    queries = [f"(TABLE {table})" for table in (*tables, "nothing")]
    before = [dump(db, query) for query in queries]
    with seed() as state:
        assert state.contents["other's.A \"b"] == [("2",), ("1",)]
        state.restore(["parent"])
        assert dump(db, "child") == before[-2]
        db.execute(f"TRUNCATE nothing, {', '.join(tables)}")
    assert [dump(db, query) for query in queries] == before


def test_the_order_of_rows_is_the_same_after_many_restores(db):
    db.execute("CREATE TABLE job (id int PRIMARY KEY, note text); CREATE TABLE run (job int REFERENCES job)")
    db.execute("INSERT INTO job SELECT n, repeat('x', 200) FROM generate_series(1, 3) n; INSERT INTO run VALUES (1)")
    with seed() as state:
        for _ in range(40):
            db.execute("UPDATE job SET note = repeat('y', 200) WHERE id = 1")
            assert db.execute("SELECT array_agg(id), (TABLE run) FROM job").fetchone() == ([2, 3, 1], 1)
            state.restore(["job"])


def test_ids_are_recognizable_and_repeat(db):
    db.execute("""
        CREATE TABLE item (id serial, small smallserial, cached int8 GENERATED ALWAYS AS IDENTITY (CACHE 20));
        CREATE SEQUENCE downward INCREMENT -1
    """)
    draw = "INSERT INTO item DEFAULT VALUES RETURNING *, nextval('downward')"
    with seed() as state:
        first = db.execute(draw).fetchone()
        state.restore(["item"])
        assert db.execute(draw).fetchone() == first
    assert [value in GENERATED_IDS for value in first] == [True, False, True, False]
    assert db.execute(draw).fetchone() == (1, 1, 1, -1)


@pytest.mark.usefixtures("counter")
@pytest.mark.parametrize("error", [RuntimeError, KeyboardInterrupt])
def test_an_exception_restores_everything(url, db, error):
    def interrupted_race(other):
        with seed():
            db.execute("INSERT INTO counter (count) VALUES (1)")
            other.execute("UPDATE counter SET count = 2")  # and no commit
            raise error

    with contextlib.closing(psycopg.connect(url)) as other:
        with pytest.raises(error):
            interrupted_race(other)
        other.commit()


@pytest.mark.usefixtures("counter")
def test_ctrl_c_waits_for_the_last_restore(db, monkeypatch):
    restore = SavedRows.restore

    def interrupted_restore(self, keys):
        os.kill(os.getpid(), signal.SIGINT)
        restore(self, keys)

    monkeypatch.setattr(SavedRows, "restore", interrupted_restore)
    with pytest.raises(KeyboardInterrupt), seed():
        db.execute("INSERT INTO counter (count) VALUES (1)")


@pytest.mark.usefixtures("counter")
def test_a_statement_that_is_still_running_is_ended(url, db):
    with contextlib.closing(psycopg.connect(url, autocommit=True)) as runaway, seed():
        runaway.pgconn.send_query(b"UPDATE counter SET count = 1; SELECT pg_sleep(600)")
        runaway.pgconn.flush()
        while not db.execute("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'").fetchone():
            pass


@pytest.mark.usefixtures("counter")
def test_a_dropped_table_does_not_keep_the_others_from_being_restored(db):
    db.execute("CREATE TABLE dropped (id serial)")
    with seed():
        db.execute("INSERT INTO counter (count) VALUES (1); DROP TABLE dropped")


def test_only_the_session_locks_of_actors_are_released(url, db):
    db.execute("SELECT pg_advisory_lock(1)")
    with psycopg.connect(url, autocommit=True) as pooled, seed() as state:
        pooled.execute("SELECT pg_advisory_lock(2)")
        state.restore([])
        assert pooled.execute("SELECT objid FROM pg_locks WHERE locktype = 'advisory'").fetchall() == [(1,)]


@pytest.mark.usefixtures("counter")
def test_an_uncommitted_seed_is_refused_and_kept(url):
    with contextlib.closing(psycopg.connect(url)) as connection:
        connection.execute("UPDATE counter SET count = 5")
        with pytest.raises(UncommittedSeed, match="UPDATE counter SET count = 5"), seed():
            pass
        assert connection.execute("SELECT count FROM counter").fetchone() == (5,)


@pytest.mark.usefixtures("counter")
def test_an_actor_must_not_change_the_schema(db):
    def actor():
        db.execute("INSERT INTO counter (count) VALUES (1)")
        db.execute("CREATE TABLE IF NOT EXISTS extra (id int)")

    with pytest.raises(fencepost.Inconclusive, match="dropped the table extra"):
        fencepost.race(actor, actor)


@pytest.mark.parametrize(
    ("change", "complaint"),
    [
        ("ALTER TABLE counter ADD CHECK (count > 0) NOT VALID", "violates check constraint"),
        (
            "CREATE RULE keep AS ON DELETE TO counter DO INSTEAD NOTHING; ALTER TABLE counter ENABLE ALWAYS RULE keep",
            "without firing the rule keep of table counter",
        ),
    ],
)
@pytest.mark.usefixtures("counter")
def test_rows_that_cannot_be_put_back_are_refused_in_advance(db, change, complaint):
    db.execute(change)
    with pytest.raises(ConfigError, match=complaint), seed():
        pytest.fail("the race has begun")


@pytest.fixture
def as_owner(url, db, counter):  # noqa: ARG001 - the table must exist
    """The database as seen by a user who owns its table, but is no superuser."""
    role = f"{db.info.dbname}_owner"
    db.execute(f"CREATE ROLE {role} LOGIN PASSWORD 'secret'; ALTER TABLE counter OWNER TO {role}")
    return database_as(url, user=role, password="secret")  # noqa: S106 - of a temporary server


def test_deferrable_foreign_keys_need_no_superuser(db, as_owner):
    db.execute("ALTER TABLE counter ADD FOREIGN KEY (id) REFERENCES counter DEFERRABLE")
    with seed(as_owner):
        db.execute("INSERT INTO counter (count) VALUES (1)")


@pytest.mark.parametrize(
    ("change", "complaint"),
    [
        ("ALTER TABLE counter ADD FOREIGN KEY (id) REFERENCES counter", "GRANT SET ON PARAMETER"),
        ("CREATE TABLE secret ()", "permission denied for table secret; connect as the owner"),
        ("CREATE TABLE fixed (); GRANT SELECT ON fixed TO PUBLIC", "permission denied for table fixed"),
        ("CREATE SEQUENCE fixed; GRANT SELECT ON fixed TO PUBLIC", "permission denied for sequence fixed"),
        ("ALTER TABLE counter ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY", "row-level security"),
    ],
)
def test_a_missing_privilege_is_reported_in_advance(db, as_owner, change, complaint):
    db.execute(change)
    with pytest.raises(ConfigError, match=complaint), seed(as_owner):
        pytest.fail("the race has begun")
