"""SQL reads the same time as Python."""

# /// expect
# ["replay[1-of-12]"]
# effort = 0.3
#
# [replay]
# effort = 0.3
# ///

import sqlite3
from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=60)
NOW = "CAST(strftime('%s', 'now') AS INTEGER)"

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    columns = "id INTEGER PRIMARY KEY AUTOINCREMENT, text, token DEFAULT 0, free_at DEFAULT 0"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns})")
    return con

def put(q, job):
    q.execute("INSERT INTO jobs (text) VALUES (?)", (job,))

def claim(q):
    first = f"(SELECT min(id) FROM jobs WHERE free_at <= {NOW})"
    take = f"UPDATE jobs SET token = token + 1, free_at = {NOW} + 60 WHERE id = {first} RETURNING text, id, token"
    row = q.execute(take).fetchone()
    return row and (row[0], row[1:])

def ack(q, ticket):
    return q.execute("DELETE FROM jobs WHERE id = ? AND token = ?", ticket).rowcount == 1

def nack(q, ticket):
    return q.execute("UPDATE jobs SET free_at = 0, token = token + 1 WHERE id = ? AND token = ?", ticket).rowcount == 1
