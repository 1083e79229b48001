"""The settings of a database hold for the code under test in each copy, and never for Fencepost's own sessions."""

import time
from collections.abc import Iterator

import psycopg
import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from fencepost.program.postgres_admin import limit_lock_waits, plan_for_small_tables, while_read
from fencepost.storage.guard.rules import guard
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.postgres.storage import Postgres
from fencepost.storage.resources import Resources
from tests.check_files import run_check, write_check_file

pytestmark = pytest.mark.slow

TABLE = "CREATE TABLE notes (price float8, at timestamptz DEFAULT '2030-01-02 03:04Z')"
DATABASE = "ALTER DATABASE {} SET"
ROLE = "ALTER ROLE SESSION_USER IN DATABASE {} SET"


class Database:
    """A database of the gate's storage."""

    def __init__(self, storage, directory):
        self.storage = storage
        self.directory = directory

    def execute(self, *statements):
        """Run the statements in a new session, and return the first value of the last. {} is the database."""
        with guard.trusted(), psycopg.connect(self.storage.address(self.directory), autocommit=True) as connection:
            for statement in statements:
                cursor = connection.execute(statement.format(connection.info.dbname))
            return cursor.fetchone()[0] if cursor.description else None

    def snapshot(self):
        return self.storage.snapshot(self.directory)

    def restore(self, snapshot):
        self.storage.restore(self.directory, snapshot)


@pytest.fixture
def instruments():
    return Instruments()


@pytest.fixture
def databases(server, instruments, tmp_path, monkeypatch) -> Iterator[tuple[Database, Database]]:
    """An empty database, and one that does not exist yet."""
    monkeypatch.setattr("fencepost.storage.postgres.storage.start_own_server", lambda *_: server)
    monkeypatch.setattr(guard, "use", lambda *_, **__: None)  # it would change this process for good
    with Resources() as resources:
        storage = Postgres(instruments, resources, None)
        resources.callback(storage.databases.drop_all)
        first, second = (Database(storage, tmp_path / name / "storage") for name in ("first", "second"))
        first.restore(None)
        yield first, second


@pytest.mark.parametrize("alter", [DATABASE, ROLE], ids=["database", "role"])
def test_a_copy_has_the_settings(databases, alter):
    original, copy = databases
    original.execute(
        f"{alter} default_transaction_isolation = 'repeatable read'",
        f"""{alter} search_path = "my, own", '$user', public""",
        "SET ROLE postgres",  # only a superuser can store a parameter that the server does not know
        f"{alter} app.motto = 'a=''b'' \\ 100% é'",
    )
    copy.restore(original.snapshot())
    assert copy.execute("SHOW transaction_isolation") == "repeatable read"
    assert copy.execute("SHOW search_path") == '"my, own", "$user", public'
    assert copy.execute("SHOW app.motto") == "a='b' \\ 100% é"


def test_a_restore_undoes_what_a_trial_has_set_and_keeps_the_database(databases):
    database, _ = databases
    database.execute(TABLE, f"{DATABASE} work_mem = '7MB'")
    before = database.snapshot()
    oid_query = "SELECT oid FROM pg_database WHERE datname = current_database()"
    oid = database.execute(oid_query)
    database.execute(f"{ROLE} work_mem = '9MB'")
    assert database.storage.logical_content(database.snapshot()) != database.storage.logical_content(before)
    database.restore(before)
    assert (database.execute("SHOW work_mem"), database.execute(oid_query)) == ("7MB", oid)


def test_an_import_may_store_nothing_but_a_setting(databases):
    imported, copy = databases
    imported.execute(f"{DATABASE} work_mem = '7MB'")
    imported.storage.keep_imported(imported.directory)
    copy.restore(None)
    assert copy.execute("SHOW work_mem") == "7MB"


@pytest.mark.parametrize("alter", [DATABASE, ROLE], ids=["database", "role"])
def test_the_lock_timeout_of_a_trial_takes_precedence_and_is_never_saved(databases, instruments, alter):
    original, copy = databases
    original.execute(f"{alter} lock_timeout = '9s'")
    snapshot = original.snapshot()
    with instruments.watching(lock_timeout_ms=20, sql_follows_clock=False):
        copy.restore(snapshot)
        assert copy.execute("SHOW lock_timeout") == "20ms"
        assert not copy.snapshot().settings
    copy.restore(snapshot)  # as for a whole worker
    assert copy.execute("SHOW lock_timeout") == "9s"
    copy.storage.set_lock_timeout(copy.directory, 0)
    assert copy.execute("SHOW lock_timeout") == "0"


HOSTILE = (
    "default_transaction_read_only = on",
    "role = pg_monitor",
    "idle_in_transaction_session_timeout = 50",
    "extra_float_digits = -10",
    "timezone = 'Asia/Tokyo'",
    "search_path = ''",
)


def test_the_settings_do_not_affect_the_sessions_of_the_storage(databases):
    original, copy = databases
    original.execute(TABLE, "INSERT INTO notes VALUES (1.23456789)")
    plain = original.snapshot()
    original.execute(*(f"{DATABASE} {setting}" for setting in HOSTILE))
    snapshot = original.snapshot()
    copy.restore(snapshot)
    copy.storage.wait_until_available()  # its next session begins with the settings
    assert (copy.snapshot().schema, copy.snapshot().tables) == (plain.schema, plain.tables)
    copy.restore(snapshot)
    with copy.storage.locked(copy.directory, writes=True):
        time.sleep(0.1)


def test_rows_are_restored_although_a_constraint_relies_on_the_search_path(databases):
    original, copy = databases
    original.execute(
        f"{DATABASE} search_path = app",
        "CREATE SCHEMA app; SET search_path = app",
        "CREATE FUNCTION most() RETURNS int LANGUAGE sql AS 'SELECT 9'",
        "CREATE FUNCTION fits(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN n <= most(); END'",
        "CREATE TABLE counts (n int CHECK (fits(n))); INSERT INTO counts VALUES (1)",
    )
    copy.restore(original.snapshot())
    assert copy.execute("SELECT n FROM counts") == 1


def test_the_settings_do_not_affect_the_tools_of_a_reproducer(url):
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(TABLE)
        for setting in (*HOSTILE, "lock_timeout = 0"):
            connection.execute(f"{ROLE.format(connection.info.dbname)} {setting}")
    plan_for_small_tables(url)
    limit_lock_waits(url)
    with while_read("EXCLUSIVE", address=url):
        time.sleep(0.1)
    with psycopg.connect(url) as connection:
        assert connection.execute("SHOW lock_timeout").fetchone() == ("1s",)


COUNTS_UNDER_A_LOCK = """
import psycopg
import fencepost

@fencepost.setup
def migrate(url):
    with psycopg.connect(url, autocommit=True) as db:
        db.execute("CREATE TABLE numbers (n bigint)")
        db.execute(f"ALTER DATABASE {db.info.dbname} SET default_transaction_isolation = 'LEVEL'")

def open(url): return psycopg.connect(url, autocommit=True)

def draw(db):
    with db.transaction():
        db.execute("SELECT pg_advisory_xact_lock(1)")
        return db.execute("INSERT INTO numbers SELECT count(*) FROM numbers RETURNING n").fetchone()[0]
"""


def test_a_race_that_needs_the_isolation_level_of_a_migration_is_found_and_reproduced(tmp_path):
    """At REPEATABLE READ, the snapshot is taken before the lock is granted."""

    def check(level):
        file = write_check_file(tmp_path, COUNTS_UNDER_A_LOCK.replace("LEVEL", level))
        return run_check(file, Check("interleave", "draw", seed=1, effort=0.2))

    assert check("read committed").status is Status.PASSED
    result = check("repeatable read")
    assert result.status is Status.FAILED, result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED
