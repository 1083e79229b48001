"""As in optuna, a killed open() leaves no index. The next open() works, but the one after it adds a second row."""

# /// expect
# ["kill[open]"]
# seed = 1
# kind = "process-exit"
# at = "sys.exit(3)"
# ///

import sqlite3, sys

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    if not con.execute("PRAGMA table_info(studies)").fetchall():
        con.execute("CREATE TABLE studies (name, trials)")
        con.execute("CREATE UNIQUE INDEX names ON studies (name)")
    con.execute("INSERT OR IGNORE INTO studies VALUES ('study', 0)")
    if con.execute("SELECT count(*) FROM studies").fetchone()[0] > 1:
        sys.exit(3)
    return con

def add(con): con.execute("UPDATE studies SET trials = trials + 1")
def trials(con): return con.execute("SELECT max(trials) FROM studies").fetchone()[0]
