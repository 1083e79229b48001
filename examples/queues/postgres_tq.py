"""postgres-tq 1.2.1: PostgreSQL. A refused `reschedule` raises."""

from datetime import UTC, datetime, timedelta

from postgrestq import TaskQueue

import fencepost
from fencepost import QueueGuarantees

STORAGE = "postgresql"
MODEL = QueueGuarantees()


@fencepost.setup
def install(url):
    TaskQueue(url, "jobs", create_table=True)


def open(url):
    return TaskQueue(url, "jobs")


def close(q):
    q.pool.close()


def put(q, job, delay_s=(0, 300)):
    start = datetime.now(UTC) + timedelta(seconds=delay_s) if delay_s else None
    q.add({"name": job}, lease_timeout=30, can_start_at=start)


def claim(q):
    return (found[0]["name"], found[1]) if (found := q.get())[0] else None


def ack(q, id):
    return q.complete(id) == 1


def nack(q, id):
    q.reschedule(id, decrease_ttl=True)


def sweep(q):
    q.check_expired_leases()


def release(q, ticket):  # this uses no attempt
    q.reschedule(ticket)
