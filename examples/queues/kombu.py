"""kombu 5.7.0: Celery's transport for Redis, with its visibility timeout of an hour."""

from contextlib import suppress

from kombu import Connection

from fencepost import QueueGuarantees

STORAGE = "redis"
MODEL = QueueGuarantees()


def open(url):  # there is no `close`, since that would give the handle's jobs back
    return Connection(url).SimpleQueue("jobs")


def put(q, job):
    q.put(job)


def claim(q):
    with suppress(q.Empty):
        message = q.get_nowait()
        return message.payload, message


def ack(_q, message):
    message.ack()


def nack(_q, message):
    message.requeue()


def sweep(q):  # by default, only every tenth call does anything
    q.channel.qos.restore_visible(interval=1)


def reject(_q, ticket):
    ticket.reject()
