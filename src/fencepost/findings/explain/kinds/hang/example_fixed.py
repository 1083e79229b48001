import redis

from fencepost import LeaseQueue

MODEL = LeaseQueue(acks=False)


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def put(client, job):
    client.rpush("jobs", job)


def claim(client):
    popped = client.blpop("jobs", timeout=1)
    return popped and (popped[1], None)  # the job, and no ticket
