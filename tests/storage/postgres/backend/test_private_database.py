"""Server processes are reused, and no actor can tell."""

import contextlib
import functools
import socket
from dataclasses import replace

import psycopg
import pytest

from fencepost.base.errors import ConfigError
from fencepost.postgres_proxy.address import url_with_address
from fencepost.postgres_proxy.pool import MAX_SPARES
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.races.current import current_database
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.threads import ThreadHost
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.postgres.connection import open_connection
from fencepost.storage.postgres.private_database import MAX_TABLES_READ_BLINDLY, PrivateDatabase
from tests.postgres_proxy.observers import DRIVERS, TIMEOUT_S, fetch
from tests.waiting import eventually

pytestmark = pytest.mark.slow

STATE = """
SELECT current_user::text, current_setting('work_mem'), current_setting('shop.tenant', true),
       (SELECT count(*) FROM pg_prepared_statements WHERE from_sql),
       (SELECT count(*) FROM pg_cursors WHERE is_holdable)"""


class Bench:
    """Runs one actor at a time, each on a new connection, as the plugin does."""

    def __init__(self, url):
        upstream = current_database()._proxy.upstream
        self.proxy = PostgresProxy(upstream, tcp=True)
        self.url = url_with_address(url, self.proxy.address)
        direct = replace(ServerURL.parse(url), port=upstream.port)
        self.database = PrivateDatabase(self.proxy, functools.partial(open_connection, direct, {}))

    def close(self):
        self.proxy.close()
        self.database.disconnect()

    def run(self, seed, actor):
        def act():
            result = actor()
            # Otherwise the actor's thread may close the session, while the relay happens to be busy.
            eventually(lambda: not self.proxy.is_busy())
            return result

        with contextlib.closing(ThreadHost(act)) as host:
            outcome = Scheduler([seed.backend]).run([host], lambda _steps, enabled: enabled[0]).outcomes[0]
        eventually(lambda: not self.proxy._relays)
        if outcome.error:
            raise outcome.error
        return outcome.value

    def serve(self, seed, *statements, **parameters):
        """Return the id of the server process, and the rows of the last statement."""

        def actor():
            with contextlib.closing(psycopg.connect(self.url, autocommit=True, **parameters)) as connection:
                cursors = [connection.execute(sql) for sql in statements]
                return connection.info.backend_pid, cursors[-1].fetchall() if cursors[-1].description else None

        return self.run(seed, actor)


@pytest.fixture
def bench(url, db):
    db.execute("""
        CREATE TABLE item (id int GENERATED ALWAYS AS IDENTITY (CACHE 20), name text);
        CREATE FUNCTION enter() RETURNS text LANGUAGE sql AS $$ SELECT set_config('shop.tenant', '1', false) $$
    """)
    with contextlib.closing(Bench(url)) as bench:
        yield bench


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_process_serves_later_connections_and_seeds(bench, driver):
    def actor():
        with contextlib.closing(DRIVERS[driver](bench.url)) as connection:
            return fetch(connection, "SELECT pg_backend_pid(), count(*) FROM item WHERE name = %s", "pen")

    results = []
    for _ in range(2):
        with bench.database.seed() as seed:
            results += [bench.run(seed, actor), bench.run(seed, actor)]
    assert results == [results[0]] * 4


def test_a_reset_releases_what_the_end_of_the_session_would(bench, db):
    with bench.database.seed() as seed:
        holding = ["SELECT pg_advisory_lock(1)", "DECLARE kept CURSOR WITH HOLD FOR SELECT 1", "SET work_mem = '9MB'"]
        writing = ["SET ROLE pg_write_all_data", "BEGIN", "INSERT INTO item DEFAULT VALUES"]
        first, _ = bench.serve(seed, *holding, *writing)
        assert db.execute("SELECT count(*) FROM pg_locks WHERE pid = %s", [first]).fetchone() == (0,)
        second, rows = bench.serve(seed, "SELECT * FROM item")
        assert (second, rows) == (first, [])
        assert bench.serve(seed, STATE) == (first, db.execute(STATE).fetchall())


def test_cached_ids_are_not_passed_on(bench):
    with bench.database.seed() as seed:
        first, [(one,)] = bench.serve(seed, "INSERT INTO item DEFAULT VALUES RETURNING id")
        assert bench.serve(seed, "INSERT INTO item DEFAULT VALUES RETURNING id") == (first, [(one + 20,)])


def test_a_client_that_dies_in_a_transaction_is_rolled_back(bench):
    def crash():
        connection = psycopg.connect(bench.url)
        connection.execute("INSERT INTO item DEFAULT VALUES")
        process = connection.info.backend_pid
        with socket.fromfd(connection.fileno(), socket.AF_INET, socket.SOCK_STREAM) as own:
            own.shutdown(socket.SHUT_RDWR)
        connection.close()
        return process

    with bench.database.seed() as seed:
        process = bench.run(seed, crash)
        assert bench.serve(seed, "SELECT * FROM item") == (process, [])


def test_a_process_is_not_reused_after_what_a_reset_may_miss(bench):
    statements = [
        "SET shop.tenant = '1'",
        "SET LOCAL shop.tenant = '1'",
        'SET SESSION "shop.tenant" TO DEFAULT',
        "RESET shop.tenant",
        "SELECT 1; SELECT set_config('shop.tenant', '1', true)",
        "SELECT set_config('shop' || '.tenant', '1', true)",
        "SELECT enter()",
        "DO $$ BEGIN PERFORM enter(); END $$",
        "SELECT setseed(0.5)",
        "SET seed = 1",
        "CREATE TEMPORARY TABLE scratch ()",
        "LISTEN news",
    ]
    with bench.database.seed() as seed:
        for statement in statements:
            process, _ = bench.serve(seed, statement)
            assert bench.serve(seed, "SELECT 1")[0] != process, statement


def test_a_process_is_not_reused_after_a_statement_that_was_not_analyzed(bench):
    def set_tenant(connection):
        with connection:
            connection.execute("SET shop.tenant = '1'")
        eventually(lambda: not bench.proxy._relays)

    tenant = "SELECT current_setting('shop.tenant', true)"
    with bench.database.seed() as seed:
        set_tenant(psycopg.connect(bench.url, autocommit=True))  # this is no actor
        assert bench.serve(seed, tenant)[1] == [(None,)]
        survivor = psycopg.connect(bench.url, autocommit=True)
    set_tenant(survivor)
    with bench.database.seed() as seed:
        assert bench.serve(seed, tenant)[1] == [(None,)]


def test_spares_are_few_and_serve_only_the_same_parameters(bench, db):
    show = "SHOW application_name"
    names = [f"client{number}" for number in range(MAX_SPARES + 2)]
    with bench.database.seed() as seed:
        assert [bench.serve(seed, show, application_name=name)[1] for name in names] == [[(name,)] for name in names]
        count = "SELECT count(*) FROM pg_stat_activity WHERE application_name ^@ 'client' AND datname = current_catalog"
        eventually(lambda: db.execute(count).fetchone() == (MAX_SPARES,))
    bench.database.disconnect()
    eventually(lambda: db.execute(count).fetchone() == (0,))


def test_a_spare_that_the_server_has_ended_is_replaced(bench, db):
    with bench.database.seed() as seed:
        process, _ = bench.serve(seed, "SELECT 1")
        db.execute("SELECT pg_terminate_backend(%s, %s)", [process, TIMEOUT_S * 1000])
        assert bench.serve(seed, "SELECT 1")[1] == [(1,)]


def test_a_session_that_began_before_the_defaults_changed_is_not_reused(bench, db):
    def actor():
        with psycopg.connect(bench.url):
            bench.database.disconnect()

    db.execute(f"ALTER DATABASE {db.info.dbname} SET work_mem = '7MB'")
    with bench.database.seed() as seed:
        bench.serve(seed, "SELECT 1")
        db.execute(f"ALTER DATABASE {db.info.dbname} SET work_mem = '9MB'")
        bench.run(seed, actor)
        assert bench.serve(seed, "SHOW work_mem")[1] == [("9MB",)]


def test_a_reused_process_inserts_after_the_existing_rows(bench, db):
    db.execute("CREATE TABLE job (id int, note text); ALTER TABLE job ALTER note SET STORAGE PLAIN")
    with bench.database.seed() as seed:
        process, _ = bench.serve(seed, "INSERT INTO job VALUES (0, '')")
    db.execute("INSERT INTO job SELECT n, repeat('x', 5000) FROM generate_series(1, 2) AS n")  # one on each page
    with bench.database.seed() as seed:
        served = bench.serve(seed, "INSERT INTO job VALUES (3, '')", "SELECT id FROM job")
        assert served == (process, [(1,), (2,), (3,)])


def test_tables_that_have_never_had_a_row_are_restored(bench, db):
    db.execute("; ".join(f"CREATE TABLE extra{number} (id int)" for number in range(MAX_TABLES_READ_BLINDLY)))
    with bench.database.seed() as seed:
        db.execute("INSERT INTO extra0 VALUES (1)")
        assert seed.read(seed.contents) == seed.contents | {"extra0": [("1",)]}
    assert db.execute("TABLE extra0").fetchall() == []


def test_rows_are_rehearsed_once_and_new_ones_again(bench, db):
    db.execute("INSERT INTO item (name) SELECT repeat('x', 100) FROM generate_series(1, 100)")
    sizes = []
    for _ in range(2):
        with bench.database.seed():
            sizes.append(db.execute("SELECT pg_relation_size('item')").fetchone())
    assert sizes[0] == sizes[1]

    db.execute("INSERT INTO item (name) VALUES (NULL); ALTER TABLE item ADD CHECK (name IS NOT NULL) NOT VALID")
    with pytest.raises(ConfigError, match="cannot save and restore"), bench.database.seed():
        pass
