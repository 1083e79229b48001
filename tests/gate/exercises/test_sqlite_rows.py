"""The shortcuts of ``SqliteRows`` do not change what a solution sees."""

import sqlite3
from contextlib import closing

from fencepost.gate.exercises.sqlite_rows import SqliteRows


def test_the_same_rows_are_written_again_after_a_call_has_switched_the_file_to_wal(tmp_path):
    path = str(tmp_path / "store.db")
    tables = [[(1,)]]
    with closing(sqlite3.connect(path, isolation_level=None)) as con, closing(SqliteRows(path, {"t": ["x"]})) as rows:
        con.execute("CREATE TABLE t (x)")
        rows.write(tables)
        con.executescript("PRAGMA journal_mode = WAL; INSERT INTO t VALUES (2)")
        rows.write(tables)
        assert con.execute("SELECT x FROM t").fetchall() == [(1,)]
