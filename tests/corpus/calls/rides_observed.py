"""A list whose order differs between runs is compared in any order."""

# /// expect
# ["interleave[claim]"]
# seed = 1
# effort = 0.1
#
# ["kill[claim]"]
# seed = 1
# effort = 0.1
# ///

import sqlite3, time, uuid

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS rides (id, goal UNIQUE, taken, ordered)")
    return con

def order(con, goal=("zoo", "port")):
    con.execute("INSERT OR IGNORE INTO rides VALUES (?, ?, 0, ?)", (uuid.uuid4().hex, goal, time.time()))

def claim(con):
    first = "SELECT min(goal) FROM rides WHERE NOT taken"
    return con.execute(f"UPDATE rides SET taken = 1 WHERE goal = ({first}) RETURNING goal").fetchall()

def observe(path):
    return {"rides": sqlite3.connect(path).execute("SELECT * FROM rides ORDER BY id").fetchall()}
