"""The id that the killed process had received is read."""

# /// expect
# ["kill[write]"]
# seed = 1
# effort = 0.2
# kind = "failed-recovery"
# at = 'con.execute("INSERT INTO notes VALUES (?, ?)", (key := uuid.uuid4().hex, text))'
# reproducer = ".recv()"
# ///

import sqlite3, uuid

def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS notes (id, text)")
    return con

def close(con):
    con.commit()
    con.close()

def write(con, text: str):
    con.execute("INSERT INTO notes VALUES (?, ?)", (key := uuid.uuid4().hex, text))
    return key

def read(con, write):
    return con.execute("SELECT text FROM notes WHERE id = ?", (write,)).fetchone()
