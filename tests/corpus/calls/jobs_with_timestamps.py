"""A correct queue passes although its results hold timestamps."""

# /// expect
# ["blocked[take]"]
# seed = 1
# effort = 0.2
#
# ["interleave[take]"]
# seed = 1
# effort = 0.2
#
# ["interrupt[take]"]
# seed = 1
# effort = 0.2
#
# ["kill[take]"]
# seed = 1
# effort = 0.2
#
# ["syscalls[take]"]
# seed = 1
# effort = 0.2
#
# ["crowd[1]"]
# seed = 1
# effort = 0.2
#
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, text, at)")
    return con

def add(con, text: str):
    con.execute("INSERT INTO jobs (text, at) VALUES (?, ?)", (text, time.time()))

def take(con):
    return con.execute("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs) RETURNING id, text, at").fetchone()
