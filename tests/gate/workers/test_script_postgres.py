"""A reproducer points its workers at the PostgreSQL database that it is given, and only if that is empty."""

import os
from dataclasses import replace

import psycopg
import pytest

from fencepost.program.worker_script import hide_real_databases, use_empty_postgres
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.resources import Resources


@pytest.fixture
def url():
    with Resources() as resources:
        yield replace(OwnPostgresServer(resources).url, database="postgres").text


@pytest.mark.slow
@pytest.mark.essential
def test_only_an_empty_database_is_used(url, tmp_path, monkeypatch):
    real = {"PGHOST": "db.invalid", "PGSERVICE": "shop", "REDIS_URL": "rediss://:secret@cache.invalid/3"}
    monkeypatch.setattr(os, "environ", real)
    hide_real_databases(tmp_path)
    assert os.environ == {"PGHOST": "unused.invalid", "REDIS_URL": "rediss://unused.invalid/0"}

    use_empty_postgres(url)
    assert os.environ["DATABASE_URL"] == url
    assert os.environ["PGDATABASE"] == psycopg.conninfo.conninfo_to_dict(url)["dbname"]

    with psycopg.connect(url) as connection:
        connection.execute("CREATE TABLE orders (id int)")
    with pytest.raises(SystemExit, match="this database has tables"):
        use_empty_postgres(url)
