import os
import threading
import time

import redis

from fencepost import did


def _connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)


def put(job):
    _connect().rpush("jobs", job)


def _consume():
    client = _connect()
    while True:
        if job := client.lindex("jobs", 0):
            did(job)
            client.lrem("jobs", 1, job)
        time.sleep(0.5)


def worker():
    consumer = threading.Thread(target=_consume, daemon=True)
    consumer.start()
    while True:
        time.sleep(1)
