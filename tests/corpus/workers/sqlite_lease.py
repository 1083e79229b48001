# /// expect
# ["held_up[a failed job]"]
# ///

import sqlite3, time
from fencepost import did

LEASE_S = 61
ATTEMPTS = 2
FENCE = "token = {token}"

def make():
    _run("CREATE TABLE jobs (name text, state text, owner text, token int, failures int, until float)")

def put(job):
    _run(f"INSERT INTO jobs VALUES ('{job}', 'new', NULL, 0, 0, 0)")

def _claim():
    due = f"state IN ('new', 'running') AND until < {time.time()}"
    return _run(f'''
        UPDATE jobs SET state = 'running', owner = 'host', token = token + 1, until = {time.time() + 60}
        WHERE name = (SELECT min(name) FROM jobs WHERE {due}) AND {due} RETURNING name, token, failures''')

def worker():
    while True:
        for job, token, failures in _claim():
            held = f"name = '{job}' AND " + FENCE.format(token=token)
            try:
                did(job)
            except ConnectionError:
                state = "new" if failures + 1 < ATTEMPTS else "failed"
                release = "owner = NULL, until = 0, failures = failures + 1"
                _run(f"UPDATE jobs SET state = '{state}', {release} WHERE {held}")
            else:
                _run(f"UPDATE jobs SET state = 'done', owner = NULL WHERE {held}")
        time.sleep(0.2)

def _run(sql): return sqlite3.connect("jobs.db", isolation_level=None).execute(sql).fetchall()
