# /// expect
# ["interleave[heartbeat]"]
# kind = "check-then-act"
# at = "return con.execute(f\"UPDATE job SET state = 'running', until = ? WHERE state != 'done'\","
# reproduction = "not_run"
# ///

import sqlite3, time

WAIT = 61

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS job AS SELECT 'new' AS state, 0 AS token, 0 AS until")
    return con

def claim(con):
    sql = "UPDATE job SET state = 'running', token = token + 1, until = ? WHERE state = 'new' RETURNING token"
    return next(iter(con.execute(sql, (time.time() + 60,)).fetchall()), [None])[0]

def heartbeat(con, claim):
    held = f"state = 'running' AND token = {claim}"
    if not con.execute(f"SELECT 1 FROM job WHERE {held}").fetchall():
        return 0
    return con.execute(f"UPDATE job SET state = 'running', until = ? WHERE state != 'done'", (time.time() + 60,)).rowcount

def finish(con, claim):
    return con.execute("UPDATE job SET state = 'done' WHERE state = 'running' AND token = ?", (claim,)).rowcount

def sweep(con):
    expired = f"state = 'running' AND until < {time.time()}"
    if not con.execute(f"SELECT 1 FROM job WHERE {expired}").fetchall():
        return 0
    return con.execute(f"UPDATE job SET state = 'new' WHERE {expired}").rowcount
