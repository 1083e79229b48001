"""dramatiq 2.2.1: the connection breaks while a worker fetches a message. Nobody does it as long as that worker lives.

Give it the URL of a Redis database: it is emptied.

To the authors:

    Thank you for Dramatiq! If the answer to `fetch` is lost, the messages are in the worker's set of acks, but the
    worker has never seen them. It connects again, and its heartbeat goes on, so no maintenance brings them back until
    it has ended. This script shows it. After a connection error, to requeue those of its own acks that the worker does
    not hold would help.
"""

import sys
import time

import dramatiq
import redis
from dramatiq.brokers.redis import RedisBroker

broker = RedisBroker(url=sys.argv[1], maintenance_chance=1_000_000, heartbeat_timeout=2000)
broker.client.flushdb()
done, read = [], redis.Connection.read_response


@dramatiq.actor(broker=broker)
def letter(name):
    done.append(name)


def breaks_once(con, *given, **named):
    if "first" in str(answer := read(con, *given, **named)):
        redis.Connection.read_response = read
        raise redis.ConnectionError("Connection closed by server.")
    return answer


letter.send("first")
redis.Connection.read_response = breaks_once
dramatiq.Worker(broker).start()
time.sleep(5)
letter.send("second")
time.sleep(10)
print("done:", done)
