"""dramatiq 2.2.1: messages are stranded if the connection breaks while a worker fetches them.

What happens:
    If the response to `fetch` is lost, the fetched messages are not processed for as long as that worker keeps running.

Cause:
    The messages are already in the worker's set of acks, but the worker never received them. It reconnects and keeps
    sending heartbeats, so maintenance does not requeue them until it has exited.

Reproduction:
    This script raises ConnectionError in place of the response that carries the first message, and then sends a second
    message. Only the second one is processed. Pass the URL of a Redis database as the argument. WARNING: the script
    deletes all keys in that database.

Suggested fix:
    After a connection error, requeue the messages that are in the worker's set of acks but that the worker does not
    hold.
"""

import sys
import time

import dramatiq
import redis
from dramatiq.brokers.redis import RedisBroker

broker = RedisBroker(url=sys.argv[1], maintenance_chance=1_000_000, heartbeat_timeout=2000)
broker.client.flushdb()
processed, read = [], redis.Connection.read_response


@dramatiq.actor(broker=broker)
def record(name):
    processed.append(name)


def drop_first_response(con, *args, **kwargs):
    if "first" in str(response := read(con, *args, **kwargs)):
        redis.Connection.read_response = read
        raise redis.ConnectionError("Connection closed by server.")
    return response


record.send("first")
redis.Connection.read_response = drop_first_response
dramatiq.Worker(broker).start()
time.sleep(5)
record.send("second")
time.sleep(10)
print("processed:", processed)
