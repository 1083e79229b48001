"""No bug: a queue on PostgreSQL."""

import time

import psycopg

from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=60, misses=True)  # a claim may miss a job that somebody else is just claiming


def open(url):
    con = psycopg.connect(url, autocommit=True)
    columns = "id bigserial PRIMARY KEY, text text, token int DEFAULT 0, free_at float DEFAULT 0"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns})")
    return con


def put(q, job):
    q.execute("INSERT INTO jobs (text) VALUES (%s)", (job,))


def claim(q):
    first = "SELECT id FROM jobs WHERE free_at <= %s ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
    take = f"UPDATE jobs SET token = token + 1, free_at = %s WHERE id = ({first}) RETURNING text, id, token"
    row = q.execute(take, (time.time() + 60, time.time())).fetchone()
    return row and (row[0], row[1:])


def ack(q, ticket):
    return q.execute("DELETE FROM jobs WHERE id = %s AND token = %s", ticket).rowcount == 1


def nack(q, ticket):
    return (
        q.execute("UPDATE jobs SET free_at = 0, token = token + 1 WHERE id = %s AND token = %s", ticket).rowcount == 1
    )
