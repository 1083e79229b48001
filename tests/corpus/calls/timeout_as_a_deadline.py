"""A retry may take its deadline from the timeout."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")

    deadline = time.monotonic() + con.execute("PRAGMA busy_timeout").fetchone()[0] / 1000
    while True:
        try:
            con.execute("PRAGMA journal_mode = WAL")
            return con
        except sqlite3.OperationalError:
            if time.monotonic() >= deadline:
                raise

def add(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
