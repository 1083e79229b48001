"""dramatiq 2.2.1: Redis. Each command is a heartbeat of its worker, and may take back the jobs of dead workers."""

from dramatiq import Message
from dramatiq.brokers.redis import RedisBroker

from fencepost import QueueGuarantees

STORAGE = "redis"
MODEL = QueueGuarantees()


def open(url):  # by default, only one command in a thousand looks for dead workers
    return RedisBroker(url=url, middleware=[], maintenance_chance=1_000_000).consume("jobs", prefetch=1, timeout=10)


def close(consumer):
    consumer.broker.client.connection_pool.disconnect()


def put(consumer, job):
    consumer.broker.enqueue(Message("jobs", job, (), {}, {}))


def claim(consumer):
    return (message := next(consumer)) and (message.actor_name, message)


def ack(consumer, message):
    consumer.ack(message)


def nack(consumer, message):  # as a worker does when it stops
    consumer.requeue([message])


def reject(consumer, ticket):  # this makes a dead letter
    consumer.nack(ticket)


def extend(consumer, _message):  # a busy worker still polls for delayed jobs
    consumer.broker.do_fetch("jobs.DQ", 1)
