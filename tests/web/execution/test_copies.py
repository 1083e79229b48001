"""A snapshot of the test's database, the schema that is made from it, and the rows that arrive in the copy."""

import contextlib
import enum
import random
import sqlite3
import uuid
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from types import SimpleNamespace

import psycopg
import pytest
import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.strategies import serial
from fencepost.schedules.threads import ThreadHost
from fencepost.storage.postgres.connection import QueryFailed
from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, choose_server
from fencepost.storage.sql.effects import Isolation
from fencepost.web.adapters.orms.sqlalchemy_tables import NOT_MIGRATED, alembic_caveats, orm_schema_for
from fencepost.web.data.obstacles import Blocked, NotExamined
from fencepost.web.data.options import Options
from fencepost.web.data.schemas import THE_COPY, OrmSchema, TableName, missing_extension
from fencepost.web.execution.database.copies import Copies, literal_for
from fencepost.web.execution.replayer import Workspace
from fencepost.web.recording.snapshots import take_snapshot
from fencepost.web.scenarios.rivals.rows import RowGraph
from tests.web.execution.engines import engine_for, with_connection


@pytest.fixture(scope="module")
def server():
    return choose_server(None)


@pytest.fixture(scope="module")
def copy_of(server, tmp_path_factory):
    """Return a function that makes a copy with the schema and the rows of a snapshot."""
    with contextlib.closing(Copies(server, tmp_path_factory.mktemp("c"))) as copies:

        def copy_of(snapshot, create_tables=lambda _address: OrmSchema()):
            copy = copies.copy_for(snapshot, create_tables)
            copy.load(snapshot.tables)
            return copy

        yield copy_of


def sqlite_snapshot(script):
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(script)
        return take_snapshot(connection, "sqlite")


def refuses(copy, sql):
    try:
        copy.query(f"BEGIN; {sql}; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK")
    except QueryFailed as error:
        if not error.sqlstate.startswith("23"):  # a violated constraint
            raise
        return True
    return False


# Values


class Color(enum.Enum):
    RED = 1
    BLUE = 2


def random_text(rng):
    return "".join(rng.choices("a '\"\\%{},\n\N{SNOWMAN}$:", k=rng.randrange(12)))


def random_time(rng):
    return datetime.min + timedelta(days=rng.randrange(3_000_000), microseconds=rng.randrange(86_400 * 10**6))  # noqa: DTZ901


GENERATORS = {
    "flag": (sa.Boolean(create_constraint=True), lambda rng: rng.random() < 0.5),
    "number": (sa.BigInteger, lambda rng: rng.randrange(-(2**63), 2**63)),
    "ratio": (sa.Double, lambda rng: rng.uniform(-1, 1) * 10 ** rng.randrange(-30, 30)),
    "price": (sa.Numeric(12, 2), lambda rng: Decimal(rng.randrange(-(10**11), 10**11)) / 100),
    "too_long": (sa.String(3), random_text),
    "blob": (sa.LargeBinary, lambda rng: rng.randbytes(rng.randrange(8))),
    "token": (sa.Uuid, lambda rng: uuid.UUID(int=rng.getrandbits(128))),
    "document": (sa.JSON, lambda rng: rng.choice([{random_text(rng): [1, None]}, random_text(rng), 7, True])),
    "moment": (sa.DateTime, random_time),
    "day": (sa.Date, lambda rng: date.fromordinal(rng.randrange(1, 3_000_000))),
    "hour": (sa.Time, lambda rng: time(rng.randrange(24), microsecond=rng.randrange(10**6))),
    "span": (sa.Interval, lambda rng: timedelta(microseconds=rng.randrange(-(10**15), 10**15))),
    "color": (sa.Enum(Color), lambda rng: rng.choice(list(Color))),
    "tags": (postgresql.ARRAY(sa.Text).with_variant(sa.JSON, "sqlite"), lambda rng: [random_text(rng), None]),
}
VALUES = sa.Table(
    "round_trip",
    sa.MetaData(),
    sa.Column("id", sa.Integer, primary_key=True),
    *(sa.Column(name, column_type) for name, (column_type, _) in GENERATORS.items()),
)


def random_rows(seed):
    rng = random.Random(seed)
    return [
        {"id": number} | {name: make(rng) if rng.random() < 0.9 else None for name, (_, make) in GENERATORS.items()}
        for number in range(1, 101)
    ]


def rows_in(server, copy):
    with engine_for(server, copy.address.database).connect() as connection:
        return [dict(row) for row in connection.execute(VALUES.select().order_by("id")).mappings()]


def test_values_of_sqlite_arrive_unchanged(server, copy_of):
    rows = random_rows(seed=1)
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).connect() as connection:
        VALUES.create(connection)
        connection.execute(VALUES.insert(), rows)
        snapshot = take_snapshot(connection.connection, "sqlite")
        assert connection.connection.in_transaction
    copy = copy_of(snapshot, lambda _address: orm_schema_for(snapshot.schema))
    assert rows_in(server, copy) == rows
    assert copy.caveats == []
    assert copy.query("INSERT INTO round_trip DEFAULT VALUES RETURNING id") == [(101,)]


@pytest.mark.parametrize(
    ("value", "column_type", "expected"),
    [
        ("a\0b", "text", "a\N{SYMBOL FOR NULL}b"),
        (r'["\u0000", "\\u0000"]', "jsonb", '["\N{SYMBOL FOR NULL}", "\\\\u0000"]'),
        (-90_000_000, "interval", "-1 days +23:58:30"),
        (bytes(range(16)), "uuid", "00010203-0405-0607-0809-0a0b0c0d0e0f"),
        ("hi", "bytea", r"\x6869"),
        (2, "boolean", "true"),
    ],
)
def test_values_that_only_sqlite_accepts(copy_of, value, column_type, expected):
    copy = copy_of(sqlite_snapshot(""))
    assert copy.query(f"SELECT {literal_for(value, column_type)}::{column_type}::text") == [(expected,)]


def test_no_converter_of_sqlite3_is_called(monkeypatch):
    monkeypatch.setitem(sqlite3.converters, "STAMP", lambda _value: object())
    with contextlib.closing(sqlite3.connect(":memory:", detect_types=sqlite3.PARSE_DECLTYPES)) as connection:
        connection.executescript("CREATE TABLE t (at STAMP); INSERT INTO t VALUES ('noon')")
        assert take_snapshot(connection, "sqlite").tables["t"].rows == [("noon",)]


def test_a_table_that_is_too_long_is_refused_and_not_truncated(monkeypatch):
    monkeypatch.setattr("fencepost.web.recording.snapshots.MAX_ROWS", 2)
    two_rows = "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)"
    assert sqlite_snapshot(two_rows).tables["t"].rows == [(1,), (2,)]
    with pytest.raises(NotExamined, match="more than 2 rows in t"):
        sqlite_snapshot(f"{two_rows}, (3)")


POSTGRES_SCHEMA = """
CREATE SCHEMA shop;
CREATE TYPE shop.state AS ENUM ('open', 'paid');
CREATE TABLE shop.orders (
    id serial PRIMARY KEY, email text NOT NULL, state shop.state DEFAULT 'open', total int CHECK (total >= 0),
    doubled int GENERATED ALWAYS AS (total * 2) STORED
);
CREATE UNIQUE INDEX one_open ON shop.orders (lower(email)) WHERE state = 'open';
CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY, parent int REFERENCES shop.orders);
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE check_violation; END';
CREATE TRIGGER keep BEFORE DELETE ON shop.orders FOR EACH ROW EXECUTE FUNCTION refuse();
CREATE VIEW totals AS SELECT total FROM shop.orders;
CREATE MATERIALIZED VIEW summary AS SELECT 1;
INSERT INTO shop.orders (email, total) VALUES ('A@example.com', 5)"""


@pytest.fixture(scope="module")
def source(server):
    """Return the name of a database such as the tests of a project have."""
    name = f"{server.run_name}_source"
    Databases(server).create(name, template=EMPTY_TEMPLATE)
    with engine_for(server, name).begin() as connection:
        connection.exec_driver_sql(POSTGRES_SCHEMA)
        VALUES.create(connection)
        connection.exec_driver_sql("ALTER TABLE round_trip ALTER too_long TYPE text")
    return name


@pytest.mark.parametrize("driver", ["psycopg2", "psycopg", "pg8000", "asyncpg"])
@pytest.mark.parametrize("mode", ["transaction", "autocommit", "autocommit and BEGIN"])
def test_a_snapshot_of_postgres_is_exact_and_goes_unnoticed(server, source, copy_of, driver, mode):
    rows = random_rows(seed=f"{driver} {mode}")[:20]
    state = sa.text("""
        SELECT current_setting('lock_timeout'), (SELECT count(*) FROM round_trip), now() = statement_timestamp(),
               (SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND relation = 'orders'::regclass)""")

    def write_and_take_snapshot(connection):
        if mode != "transaction":
            connection.execution_options(isolation_level="AUTOCOMMIT")
        if mode == "autocommit and BEGIN":
            connection.exec_driver_sql("BEGIN")
        connection.execute(VALUES.delete())
        connection.execute(VALUES.insert(), rows)
        before = connection.execute(state).one()
        snapshot = take_snapshot(connection.connection, "postgresql")
        assert connection.execute(state).one() == before
        return snapshot

    snapshot = with_connection(engine_for(server, source, driver), write_and_take_snapshot)
    assert rows_in(server, copy_of(snapshot)) == rows


def test_a_value_that_a_cast_to_text_would_change_arrives_unchanged(server, source, copy_of):
    with engine_for(server, source).connect() as connection:
        connection.exec_driver_sql("""
            CREATE TYPE size AS ENUM ('s', 'l');
            CREATE FUNCTION label(size) RETURNS text LANGUAGE sql
                AS $$ SELECT CASE $1 WHEN 's' THEN 'small' ELSE 'large' END $$;
            CREATE CAST (size AS text) WITH FUNCTION label(size);
            CREATE TABLE shirt (code bpchar, size size);
            INSERT INTO shirt VALUES ('a  ', 's')""")
        snapshot = take_snapshot(connection.connection, "postgresql")
    assert snapshot.tables["shirt"].rows == [("a  ", "s")]
    assert copy_of(snapshot).query("TABLE shirt") == [("a  ", "s")]


def test_the_copy_gets_the_default_isolation_level_of_the_connection(server, source, copy_of):
    with engine_for(server, source).connect() as connection:
        connection.exec_driver_sql("SET default_transaction_isolation = 'repeatable read'")
        snapshot = take_snapshot(connection.connection, "postgresql")
    copy = copy_of(snapshot)
    replayer = SimpleNamespace(recording=SimpleNamespace(snapshot=snapshot))

    def level_with(**settings):
        Workspace(SimpleNamespace(copy_for=lambda *_: copy), "", Options(settings=settings)).copy_for(replayer)
        with engine_for(server.login, copy.address.database).connect() as connection:
            return connection.get_isolation_level()

    assert level_with() == "REPEATABLE READ"
    assert level_with(isolation_level="READ COMMITTED") == "READ COMMITTED"


def test_replays_get_a_new_default_isolation_level(copy_of):
    copy = copy_of(sqlite_snapshot("CREATE TABLE levels (id INTEGER)"))
    address = copy.address

    def show_level():
        options = {"host": address.host, "port": address.port, "user": address.user, "password": address.password}
        with psycopg.connect(dbname=address.database, autocommit=True, **options) as connection:
            return connection.execute("SHOW transaction_isolation").fetchone()[0]

    for level in (Isolation.SERIALIZABLE, Isolation.REPEATABLE_READ):
        copy.set_default_isolation(level)
        with copy.database.seed() as seed, contextlib.closing(ThreadHost(show_level)) as host:
            assert Scheduler([seed.backend]).run([host], serial([0])).outcomes[0].value == level.value


def test_a_copy_does_not_grow_however_often_it_is_loaded(copy_of):
    def snapshot(version):
        authors = ", ".join(f"({number}, '{version:1500}')" for number in range(20))  # they fill four pages
        return sqlite_snapshot(f"""
            CREATE TABLE author (id INTEGER PRIMARY KEY, life TEXT);
            CREATE TABLE book (id INTEGER PRIMARY KEY, author INTEGER REFERENCES author (id));
            INSERT INTO author VALUES {authors}; INSERT INTO book VALUES (1, 2)""")

    for version in range(10):
        copy = copy_of(snapshot(version))
        assert copy.query("SELECT author.id, life::int FROM book JOIN author ON author = author.id") == [(2, version)]
        assert copy.query("SELECT pg_relation_size('author') <= 8 * 8192") == [(True,)]


# Schemas


def test_the_copy_of_postgres_has_what_no_metadata_declares(server, source, copy_of):
    with engine_for(server, source).connect() as connection:
        copy = copy_of(take_snapshot(connection.connection, "postgresql"))
    assert copy.caveats == [f"{THE_COPY} lacks the materialized view summary"]
    assert copy.query("SELECT doubled, totals.total FROM shop.orders, totals") == [(10, 5)]
    assert refuses(copy, "INSERT INTO shop.orders (email) VALUES ('a@example.com')")
    assert not refuses(copy, "INSERT INTO shop.orders (email, state) VALUES ('a@example.com', 'paid')")
    assert refuses(copy, "UPDATE shop.orders SET total = -1")
    assert refuses(copy, "INSERT INTO orders (parent) VALUES (9)")
    assert refuses(copy, "DELETE FROM shop.orders")


def test_a_snapshot_sees_a_change_of_the_schema_that_is_not_committed(server, source):
    with engine_for(server, source).connect() as connection:
        before = take_snapshot(connection.connection, "postgresql")
        assert take_snapshot(connection.connection, "postgresql").schema is before.schema
        connection.exec_driver_sql("ALTER TABLE orders ADD UNIQUE (parent)")
        assert take_snapshot(connection.connection, "postgresql").schema != before.schema


def test_the_copy_of_sqlite_has_what_no_metadata_declares(copy_of):
    snapshot = sqlite_snapshot("""
        ATTACH ':memory:' AS audit;
        CREATE TABLE audit.log (id INTEGER PRIMARY KEY, at DATETIME DEFAULT (datetime('now')));
        CREATE TABLE team (id INTEGER PRIMARY KEY);
        CREATE TABLE "Member" ( -- with a comment, (and a comma)
            id INTEGER PRIMARY KEY, email VARCHAR(9), nick TEXT COLLATE NOCASE UNIQUE, active BOOLEAN DEFAULT 1,
            seats INT CHECK (seats >= 0), code TEXT DEFAULT (hex(randomblob(4))), twice INT AS (seats * 2),
            team_id INT REFERENCES team ON DELETE CASCADE, CONSTRAINT pair UNIQUE (team_id, seats)
        );
        CREATE UNIQUE INDEX one_active ON "Member" (lower(email) DESC) WHERE active = 1;
        CREATE VIEW emails AS SELECT email FROM "Member";
        CREATE TRIGGER watch AFTER INSERT ON team BEGIN SELECT 1; END;
        INSERT INTO team VALUES (1);
        INSERT INTO "Member" (email, nick, seats, team_id) VALUES ('A@example.com', 'Al', 2, 1)""")
    copy = copy_of(snapshot)
    assert [caveat.partition(" (")[0] for caveat in copy.caveats] == [
        f"{THE_COPY} lacks the collation NOCASE of Member.nick",
        f"{THE_COPY} lacks the default of Member.code",
        f"{THE_COPY} lacks the trigger watch on team",
    ]
    assert copy.query('SELECT twice, emails.email FROM "Member", emails') == [(4, "A@example.com")]
    assert not refuses(copy, "INSERT INTO audit.log DEFAULT VALUES")
    assert not refuses(copy, """INSERT INTO "Member" (email, active) VALUES ('a@example.com', false)""")
    for values in (
        "(email) VALUES ('a@example.com')",
        "(nick) VALUES ('AL')",
        "(seats) VALUES (-1)",
        "(team_id) VALUES (9)",
        "(team_id, seats) VALUES (1, 2)",
    ):
        assert refuses(copy, f'INSERT INTO "Member" {values}'), values

    copy.load({})  # the test has no foreign keys, and no team to refer to
    assert not refuses(copy, 'INSERT INTO "Member" (team_id) VALUES (9)')
    copy.load(snapshot.tables)
    assert refuses(copy, 'INSERT INTO "Member" (team_id) VALUES (9)')


def test_the_metadata_adds_what_is_meant_for_postgres_but_not_what_a_migration_has_left_out(copy_of):
    table = sa.Table(
        "seat",
        sa.MetaData(),
        sa.Column("id", sa.Integer, sa.Sequence("seat_ids"), primary_key=True),
        sa.Column("place", sa.Integer),
        sa.Column("owner", sa.Text, unique=True),
        sa.Column("kind", sa.Enum("aisle", "window")),  # PostgreSQL would need a name
        sa.Index("taken", "place", unique=True, postgresql_where=sa.text("owner IS NOT NULL")),
    )
    snapshot = sqlite_snapshot(f"""
        CREATE TABLE {table.name} (id INTEGER PRIMARY KEY, place INTEGER, owner TEXT, kind VARCHAR(6));
        CREATE UNIQUE INDEX taken ON seat (place);
        INSERT INTO seat VALUES (4, 1, 'ann', 'aisle')""")
    copy = copy_of(snapshot, lambda _address: orm_schema_for(snapshot.schema))
    assert copy.query("SELECT nextval('seat_ids')") == [(5,)]
    assert refuses(copy, "INSERT INTO seat (place, owner) VALUES (1, 'bob')")
    assert not refuses(copy, "INSERT INTO seat (place) VALUES (1)")
    assert not refuses(copy, "INSERT INTO seat (place, owner) VALUES (2, 'ann')")


def test_a_table_that_a_migration_has_reflected_does_not_hide_the_declared_one():
    metadata = sa.MetaData()
    sa.Table("link", metadata, sa.Column("id", sa.Uuid))
    sa.Table("linked", metadata, sa.Column("id", sa.Uuid))
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).connect() as connection:
        metadata.create_all(connection)
        reflected = sa.Table("link", sa.MetaData(), autoload_with=connection)
        schema = take_snapshot(connection.connection, "sqlite").schema
    assert orm_schema_for(schema).column_types[("public", reflected.name), "id"] == "UUID"


def test_a_type_that_only_the_models_have_is_created_or_else_reported(copy_of):
    snapshot = sqlite_snapshot("CREATE TABLE person (name TEXT UNIQUE, born DATETIME); CREATE TABLE home (place TEXT)")
    person, home = TableName("public", "person"), TableName("public", "home")
    types = {(person, "name"): "CITEXT", (person, "born"): "DATETIME", (home, "place"): "no_such_type(2)"}
    copy = copy_of(snapshot, lambda _address: OrmSchema(column_types=types))
    assert copy.wrong_types == {"home": "home.place (no_such_type(2))"}
    assert refuses(copy, "INSERT INTO person (name) VALUES ('Ann'), ('ann')")


def test_a_type_of_the_test_database_is_created_or_else_reported(server, source, copy_of):
    with engine_for(server, source).connect() as connection:
        connection.exec_driver_sql("""
            CREATE TYPE price AS (amount int, state shop.state); CREATE TABLE offer (price price);
            CREATE DOMAIN sku text CHECK (VALUE IS NOT NULL); CREATE TABLE product (code sku);
            CREATE TYPE span AS RANGE (subtype = time); CREATE TABLE shift (hours span)""")
        copy = copy_of(take_snapshot(connection.connection, "postgresql"))
    assert copy.query("INSERT INTO offer VALUES ((3, 'paid')) RETURNING (price).amount") == [(3,)]
    assert copy.wrong_types == {"shift": "shift.hours (span)"}


def test_the_extensions_of_the_test_database_are_created_or_else_reported(server, source, copy_of):
    with engine_for(server, source).connect() as connection:
        connection.exec_driver_sql("""
            CREATE EXTENSION "uuid-ossp"; CREATE TABLE badge (id uuid DEFAULT uuid_generate_v4());
            CREATE EXTENSION isn; UPDATE pg_extension SET extname = 'no_such_one' WHERE extname = 'isn'""")
        copy = copy_of(take_snapshot(connection.connection, "postgresql"))
    assert copy.query("INSERT INTO badge DEFAULT VALUES RETURNING uuid_extract_version(id)") == [(4,)]
    assert [caveat for caveat in copy.caveats if "extension" in caveat] == [missing_extension("no_such_one")]


def test_the_rows_of_a_seed_can_be_loaded_although_an_extension_has_a_table(server, copy_of):
    def migrate(address):
        with engine_for(server, address.database).begin() as connection:
            connection.exec_driver_sql("""
                CREATE EXTENSION isn; CREATE TABLE spatial_ref_sys AS SELECT 4326 AS srid;
                ALTER EXTENSION isn ADD TABLE spatial_ref_sys""")
        return OrmSchema()

    copy = copy_of(sqlite_snapshot("CREATE TABLE park (name TEXT); INSERT INTO park VALUES ('north')"), migrate)
    with copy.database.seed() as seed:
        tables = RowGraph(seed.catalog.tables, seed.contents).as_tables()
    copy.load(tables)
    assert copy.query("SELECT name, srid FROM park, spatial_ref_sys") == [("north", 4326)]


def test_a_table_is_loaded_again_only_if_its_rows_differ(copy_of):
    snapshot = sqlite_snapshot("CREATE TABLE bench (seats INTEGER); INSERT INTO bench VALUES (3)")
    copy = copy_of(snapshot)
    with copy.seeded(snapshot.tables) as first:
        as_text = RowGraph(first.catalog.tables, first.contents).as_tables()
    version = copy.query("SELECT xmin::text FROM bench")
    with copy.seeded(as_text) as second:
        assert second.catalog is first.catalog
    assert copy.query("SELECT xmin::text FROM bench") == version
    copy.load({})
    copy.load(as_text)
    assert copy.query("SELECT seats FROM bench") == [(3,)]


def test_a_server_without_icu_is_named_as_the_reason_for_a_failed_migration(server, copy_of):
    def migrate(address):
        with engine_for(server, address.database).connect() as connection, pytest.raises(sa.exc.DBAPIError) as failure:
            connection.exec_driver_sql("CREATE COLLATION caseless (provider = icu, locale = 'und')")
        return OrmSchema(caveats=[f"the migrations fail ({failure.value})"])

    copy = copy_of(sqlite_snapshot("CREATE TABLE tag (name TEXT)"), migrate)
    assert "lacks ICU collations; set FENCEPOST_DATABASE" in copy.caveats[-1]


def test_a_default_of_the_models_may_need_an_extension(copy_of):
    column = TableName("public", "visitor"), "code"
    orm_schema = OrmSchema(column_types={column: "UUID"}, column_defaults={column: "uuid_generate_v4()"})
    copy = copy_of(sqlite_snapshot("CREATE TABLE visitor (code CHAR(32))"), lambda _address: orm_schema)
    assert copy.query("INSERT INTO visitor DEFAULT VALUES RETURNING uuid_extract_version(code)") == [(4,)]


def test_the_types_of_sqlite_never_stand_in_for_those_of_the_models(copy_of):
    def fail(_address):
        raise Blocked("starts a program")

    with pytest.raises(Blocked):
        copy_of(sqlite_snapshot("CREATE TABLE ticket (token CHAR(32))"), fail)


def test_a_copy_that_lacks_a_column_is_not_used(copy_of):
    snapshot = sqlite_snapshot("CREATE TABLE shape (xmin INT)")
    with pytest.raises(NotExamined, match=r"the column shape\.xmin, which"):
        copy_of(snapshot)


def test_alembic_is_mentioned_only_if_its_constraints_may_be_missing(tmp_path):
    created = sqlite_snapshot("CREATE TABLE t (id INT)").schema
    migrated = sqlite_snapshot("CREATE TABLE t (id INT); CREATE TABLE alembic_version (version_num TEXT)").schema
    assert alembic_caveats(created, str(tmp_path)) == []

    versions = tmp_path / "app" / "migrations" / "versions"
    versions.mkdir(parents=True)
    (versions.parent / "env.py").touch()
    (versions / "1_tables.py").write_text("op.create_table('t', op.get_bind().dialect.name)")
    assert alembic_caveats(created, str(tmp_path)) == [NOT_MIGRATED]
    assert alembic_caveats(migrated, str(tmp_path)) == []

    (versions / "2_index.py").write_text("if op.get_bind().dialect.name == 'postgresql': op.create_index(unique=True)")
    (caveat,) = alembic_caveats(migrated, str(tmp_path))
    assert "2_index.py" in caveat
