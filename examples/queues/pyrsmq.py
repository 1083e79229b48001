"""PyRSMQ 0.6.1: Redis. Both `nack` and `extend` change the visibility timeout."""

import redis
from rsmq import RedisSMQ

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


def open(url):
    q = RedisSMQ(client=redis.Redis.from_url(url, decode_responses=True), qname="jobs", exceptions=False, quiet=True)
    q.createQueue(vt=30).execute()
    return q


def close(q):
    q.client.close()


def put(q, job, delay_s=(0, 300)):
    q.sendMessage(message=job, delay=delay_s).execute()


def claim(q):
    return (message["message"], message["id"]) if (message := q.receiveMessage().execute()) else None


def ack(q, id):
    return q.deleteMessage(id=id).execute()


def nack(q, id):
    return q.changeMessageVisibility(id=id, vt=0).execute()


def extend(q, id):
    return q.changeMessageVisibility(id=id, vt=30).execute()


def cancel(q, job):  # its README lets a producer delete a message, but there is no call that finds the id
    for id, value in q.client.hgetall("rsmq:jobs:Q").items():
        if value == job:
            return q.deleteMessage(id=id).execute()
    return False
