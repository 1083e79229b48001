"""The ids that racing calls return are read."""

# /// expect
# ["interleave[short]"]
# seed = 1
# effort = 0.2
# kind = "check-then-act"
# at = 'con.execute("REPLACE INTO uploads VALUES (?, ?)", (key, text))'
# reproducer = ".recv()"
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS uploads (id PRIMARY KEY, text)")
    return con

def upload(con, text: str):
    key = int(time.time()) + con.execute("SELECT count(*) FROM uploads").fetchone()[0]
    con.execute("REPLACE INTO uploads VALUES (?, ?)", (key, text))
    return key

def download(con, upload):
    return con.execute("SELECT text FROM uploads WHERE id = ?", (upload,)).fetchone()
