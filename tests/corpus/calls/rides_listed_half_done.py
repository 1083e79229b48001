"""The items are still compared and the reproducer ignores their order."""

# /// expect
# ["kill[reset]"]
# seed = 1
# kind = "partial-write"
# at = "con.execute(\"UPDATE rides SET taken = 0 WHERE goal = 'zoo'\")"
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

def listing(con): return con.execute("SELECT id, goal, taken FROM rides ORDER BY id").fetchall()

def reset(con):
    if con.execute("SELECT count(*) FROM rides WHERE taken").fetchone() == (2,):
        con.execute("UPDATE rides SET taken = 0 WHERE goal = 'zoo'")
        con.execute("UPDATE rides SET taken = 0 WHERE goal = 'port'")
