"""Racing calls may get their random ids in either order."""

# /// expect
# ["interleave[short]"]
# seed = 1
# effort = 0.2
# ///

import sqlite3, uuid

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS uploads (id PRIMARY KEY, text)")
    return con

def upload(con, text: str):
    key = uuid.uuid4().hex
    con.execute("REPLACE INTO uploads VALUES (?, ?)", (key, text))
    return key

def download(con, upload):
    return con.execute("SELECT text FROM uploads WHERE id = ?", (upload,)).fetchone()
