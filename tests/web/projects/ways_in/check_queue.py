"""A check file for a queue that counts its jobs with ``app.act``, and hands out only as many as it has counted.

A lost update therefore loses a job. The test appends its ``STORAGE`` and its ``EFFECTS``.
"""

import time

import app
import storage

import fencepost

MODEL = fencepost.QueueGuarantees()
LEASE_S = 60


@fencepost.setup
def seed(address):
    engine = storage.connect(address)
    storage.seed(engine)
    key = "serial" if storage.IS_POSTGRES else "integer"
    storage.execute(engine, f"CREATE TABLE jobs (id {key} PRIMARY KEY, name text, until float, is_done int)")


def open(address):  # noqa: A001
    return storage.connect(address)


def put(engine, job):
    storage.execute(engine, "INSERT INTO jobs (name, until, is_done) VALUES (:job, 0, 0)", job=job)
    app.act(engine)


def claim(engine):
    due = "is_done = 0 AND until < :now AND id <= (SELECT n FROM counter)"
    take = f"UPDATE jobs SET until = :until WHERE id = (SELECT min(id) FROM jobs WHERE {due}) AND {due}"
    rows = storage.execute(engine, f"{take} RETURNING name, id", now=time.time(), until=time.time() + LEASE_S)
    return tuple(rows[0]) if rows else None


def ack(engine, ticket):
    storage.execute(engine, "UPDATE jobs SET is_done = 1 WHERE id = :id", id=ticket)
