"""A lease may end with its session once a sweep notices."""

# /// expect
# measured = "no lease, a restart ends each claim, 12 or more attempts"
#
# [guarantees]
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
    first = "SELECT min(id) FROM jobs WHERE pid IS NULL"
    row = db.execute(f"UPDATE jobs SET pid = pg_backend_pid() WHERE id = ({first}) RETURNING name, id").fetchone()
    db.commit()
    return row

def sweep(db):
    db.execute("UPDATE jobs SET pid = NULL WHERE pid NOT IN (SELECT pid FROM pg_stat_activity)")
    db.commit()
