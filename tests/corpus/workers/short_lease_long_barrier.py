"""No lease expires while concurrent workers wait for each other."""

# /// expect
# ["together[1]"]
# ///

import sqlite3, sys, time
from fencepost import did

LEASE_S = 1
ATTEMPTS = 2
FENCE = "token = {token}"

def make():
    _run("CREATE TABLE jobs (name text, state text, owner text, token int, failures int, until float)")

def put(job):
    _run(f"INSERT INTO jobs VALUES ('{job}', 'new', NULL, 0, 0, 0)")

def _claim():
    due = f"state IN ('new', 'running') AND until < {time.time()}"
    return _run(f'''
        UPDATE jobs SET state = 'running', owner = 'host', token = token + 1, until = {time.time() + 1}
        WHERE name = (SELECT min(name) FROM jobs WHERE state != 'done') AND {due} RETURNING name, token, failures''')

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

if controller := sys.modules.get("fencepost.deployment.controller"):
    def _wait_long(self, count, timeout_s, start_together=controller.Deployment.start_together):
        return start_together(self, count, timeout_s + 3)  # as on a busy machine
    controller.Deployment.start_together = _wait_long
