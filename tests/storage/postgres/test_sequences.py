"""Restoring a sequence also takes back the values that a session has reserved."""

import psycopg
import pytest

from fencepost.storage.postgres.snapshots import read_schema, read_snapshot, write_snapshot

pytestmark = pytest.mark.slow


def test_a_snapshot_restores_a_cached_sequence_for_a_connection_that_stays_open(url):
    with psycopg.connect(url, autocommit=True) as admin, psycopg.connect(url, autocommit=True) as client:
        admin.execute("""CREATE SEQUENCE "100% it's" CACHE 10""")
        snapshot = read_snapshot(admin, read_schema(admin))
        drawn = []
        for _ in range(3):
            drawn += client.execute("""SELECT nextval('"100% it''s"')""").fetchone()
            write_snapshot(admin, snapshot, expect_one_row=False)
    assert drawn == [1, 1, 1]
