"""pgmq 1.1.4: PostgreSQL, with the SQL that it bundles. Both `nack` and `extend` set the visibility timeout."""

from pgmq import PGMQueue
from pgmq.install import install_pgmq_from_sql

import fencepost
from fencepost import QueueGuarantees

STORAGE = "postgresql"
MODEL = QueueGuarantees()


@fencepost.setup
def install(url):
    install_pgmq_from_sql(dsn=url)
    open(url).create_queue("jobs")


def open(url):
    return PGMQueue(conn_string=url, init_extension=False)


def put(q, job, delay_s=(0, 300)):
    q.send("jobs", {"name": job}, delay=delay_s or None)


def claim(q):
    return (message := q.read("jobs", vt=30)) and (message.message["name"], message.msg_id)


def ack(q, id):
    return q.delete("jobs", id)


def nack(q, id):
    return q.set_vt("jobs", id, 0) is not None


def extend(q, id):
    return q.set_vt("jobs", id, 30) is not None


def archive(q, ticket):
    return q.archive("jobs", ticket)
