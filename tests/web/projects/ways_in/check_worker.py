"""A whole worker that counts its jobs with ``app.act``, and repeats a job if it has counted fewer than are done.

A lost update therefore runs a job twice. The test appends its ``STORAGE`` and its ``EFFECTS``.
"""

import os

import app
import storage

import fencepost

PROMISE = {"held_up": "exactly once"}


def connect():
    return storage.connect(os.environ["DATABASE_URL"] if storage.IS_POSTGRES else "app.db")


def make():
    engine = connect()
    if not storage.IS_POSTGRES:  # otherwise, a worker that is paused in a read locks the next one out
        storage.execute(engine, "PRAGMA journal_mode = WAL")
    storage.seed(engine)
    storage.execute(engine, "CREATE TABLE jobs (name text, state text)")


def put(job):
    storage.execute(connect(), "INSERT INTO jobs VALUES (:job, 'new')", job=job)


def complete(job):
    fencepost.did(job)


def worker():
    engine = connect()
    take = "UPDATE jobs SET state = 'taken' WHERE name = (SELECT min(name) FROM jobs WHERE state = 'new')"
    while rows := storage.execute(engine, f"{take} AND state = 'new' RETURNING name"):
        job = rows[0].name
        complete(job)
        app.act(engine)
        storage.execute(engine, "UPDATE jobs SET state = 'done' WHERE name = :job", job=job)
        [(done,)] = storage.execute(engine, "SELECT count(*) FROM jobs WHERE state = 'done'")
        [(counted,)] = storage.execute(engine, "SELECT n FROM counter")
        if counted < done:
            complete(job)
