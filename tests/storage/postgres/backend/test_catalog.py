from fencepost.schedules.clock import TimeUse
from fencepost.storage.postgres.catalog import read_catalog
from fencepost.storage.sql.catalog import Column, Comparison, ForeignKey, UniqueKey

IMPURE = "CREATE FUNCTION allowed(int) RETURNS bool LANGUAGE sql STABLE AS 'SELECT true';"


def catalog_of(db, schema):
    db.execute(schema)
    return read_catalog(lambda sql: db.execute(sql).fetchall())


def test_columns(db):
    catalog = catalog_of(
        db,
        """CREATE TABLE item (
               id serial, dropped int, serial int8 GENERATED ALWAYS AS IDENTITY, name varchar(9), code char(3),
               token uuid NOT NULL, twice int GENERATED ALWAYS AS (2 * id) STORED
           );
           ALTER TABLE item DROP dropped""",
    )
    assert catalog.tables["item"].columns == (
        Column("id", Comparison.INTEGER, "public.item_id_seq", is_nullable=False),
        Column("serial", Comparison.INTEGER, "public.item_serial_seq", is_nullable=False),
        Column("name", Comparison.TEXT),
        Column("code"),
        Column("token", Comparison.UUID, is_nullable=False),
        Column("twice", Comparison.INTEGER, is_computed=True),
    )
    assert not catalog.tables["item"].has_opaque_writes


def test_times(db):
    catalog = catalog_of(
        db,
        """CREATE DOMAIN stamp AS timestamptz DEFAULT now();
           CREATE TABLE event (
               plain timestamp, keyword timestamptz DEFAULT CURRENT_TIMESTAMP(3), inherited stamp,
               epoch float8 DEFAULT extract(epoch FROM clock_timestamp()), day date DEFAULT CURRENT_DATE
           )""",
    )
    assert [(column.holds_times, column.default_clock) for column in catalog.tables["event"].columns] == [
        (True, None),
        (True, TimeUse.TRANSACTION_TIME),
        (True, TimeUse.TRANSACTION_TIME),
        (False, TimeUse.SERVER_READING),
        (False, None),
    ]


def test_keys_across_schemas(db):
    catalog = catalog_of(
        db,
        """CREATE SCHEMA other; CREATE TABLE other.item (id int PRIMARY KEY);
           CREATE TABLE item (a int REFERENCES other.item, b int REFERENCES other.item ON DELETE CASCADE, c text);
           CREATE UNIQUE INDEX key1 ON item (b, a) INCLUDE (c);
           CREATE UNIQUE INDEX key2 ON item (a, lower(c));
           CREATE UNIQUE INDEX key3 ON item (b) WHERE a > 0;
           ALTER TABLE item ADD CONSTRAINT key4 EXCLUDE (a WITH =);
           CREATE INDEX plain ON item (c);
           CREATE VIEW items AS TABLE item""",
    )
    item = catalog.tables["public.item"]
    assert item.unique_keys == (
        UniqueKey(("b", "a")),
        UniqueKey(("a",), is_exact=False),
        UniqueKey(("b",), is_exact=False),
        UniqueKey((), is_exact=False),
    )
    assert item.foreign_keys == (
        ForeignKey(("a",), "other.item", ("id",), cascades=False),
        ForeignKey(("b",), "other.item", ("id",), cascades=True),
    )
    assert item.indexes == {"key1", "key2", "key3", "key4", "plain"}
    assert (catalog.views, catalog.schemas) == ({"items"}, {"public", "other"})


def test_what_may_do_more_than_it_says(db):
    catalog = catalog_of(
        db,
        f"""{IMPURE}
            CREATE FUNCTION pure(int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT true';
            CREATE OPERATOR @@@ (FUNCTION = allowed, RIGHTARG = int);
            CREATE DOMAIN checked AS int CHECK (allowed(VALUE));
            CREATE SEQUENCE numbers;
            CREATE TABLE plain (a int PRIMARY KEY CHECK (pure(a)), b timestamp DEFAULT now());
            CREATE TABLE with_default (a bool DEFAULT allowed(1));
            CREATE TABLE with_check (a int CHECK (@@@ a));
            CREATE TABLE with_domain (a checked);
            CREATE TABLE with_formula (a int DEFAULT nextval('numbers') % 2);
            CREATE TABLE with_conversion (a text DEFAULT to_char(nextval('numbers'), '9'));
            CREATE TABLE with_reset (a int DEFAULT 1 REFERENCES plain ON DELETE SET DEFAULT);
            CREATE TABLE with_trigger (a int);
            CREATE TRIGGER same BEFORE UPDATE ON with_trigger
                FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
            CREATE TABLE guarded (); ALTER TABLE guarded ENABLE ROW LEVEL SECURITY;
            CREATE TABLE base (); CREATE TABLE heir () INHERITS (base)""",
    )
    tables = catalog.tables
    assert {key for key in tables if tables[key].has_opaque_writes} == {key for key in tables if "with_" in key}
    assert {key for key in tables if tables[key].is_opaque} == {"guarded", "base", "heir"}
    assert (catalog.functions, catalog.operators) == ({"allowed"}, {"@@@", "checked"})


def test_a_locked_table_does_not_block(db):
    db.execute("CREATE TABLE item (id serial CHECK (id > 0))")
    with db.transaction(), type(db).connect(db.info.dsn, password=db.info.password, autocommit=True) as other:
        db.execute("LOCK item")
        assert "item" in catalog_of(other, "SET lock_timeout = '10s'").tables
