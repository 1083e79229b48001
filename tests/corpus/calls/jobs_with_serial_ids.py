"""A server may skip serial numbers after a crash."""

# /// expect
# ["server[add]"]
# seed = 1
# effort = 0.2
#
# ["kill[add]"]
# seed = 1
# effort = 0.2
# ///

import psycopg

def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id serial PRIMARY KEY, text text)")
    return con

def add(con, text: str):
    con.execute("INSERT INTO jobs (text) VALUES (%s)", (text,))

def all(con):
    return con.execute("SELECT id, text FROM jobs ORDER BY id").fetchall()
