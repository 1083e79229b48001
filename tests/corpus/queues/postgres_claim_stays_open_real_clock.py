"""A claim in vain leaves its transaction open, and now() is the start of that. So the worker writes an old lease,
or sees no lease expire."""

# /// expect
# search_effort = 0.01
# measured = "a lease of 60 s, 12 or more attempts"
#
# ["guarantees[no-job-lost]"]
# guarantee = "no-job-lost"
# at = 'row = db.execute("SELECT name, id FROM jobs WHERE until < now() ORDER BY id FOR UPDATE'
# ///

import fencepost, psycopg

MODEL = fencepost.QueueGuarantees()

@fencepost.setup
def migrate(url):
    with psycopg.connect(url) as db:
        db.execute("CREATE TABLE jobs (id serial, name text, until timestamptz DEFAULT '-infinity', pid int)")

def open(url): return psycopg.connect(url)

def put(db, job):
    db.execute("INSERT INTO jobs (name) VALUES (%s)", [job])
    db.commit()

def ack(db, ticket):
    db.execute("DELETE FROM jobs WHERE id = %s", [ticket])
    db.commit()

def claim(db):
    row = db.execute("SELECT name, id FROM jobs WHERE until < now() ORDER BY id FOR UPDATE SKIP LOCKED").fetchone()
    if row:
        db.execute("UPDATE jobs SET until = clock_timestamp() + interval '60 s' WHERE id = %s", [row[1]])
        db.commit()
    return row
