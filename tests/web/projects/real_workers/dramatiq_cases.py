"""The state is the option `retries` of the message."""

import functools

import dramatiq
import redis
from dramatiq.brokers.redis import MAINTENANCE_SCALE, RedisBroker
from dramatiq.brokers.stub import StubBroker
from dramatiq.middleware import CurrentMessage, Retries, SkipMessage
from harness import MODE, URL, kill_process, log, remaining

middleware = [CurrentMessage(), Retries(min_backoff=1, max_backoff=1)]
if MODE == "worker":
    broker = RedisBroker(url=URL, middleware=middleware, heartbeat_timeout=1, maintenance_chance=MAINTENANCE_SCALE)
else:
    broker = StubBroker(middleware)
CASES = {}


def case(name, make_error, *, always=True, of_message=None, **options):
    @dramatiq.actor(actor_name=name, broker=broker, **options)
    def run():
        message = CurrentMessage.get_current_message()
        if log(name, message.message_id, message.options.get("retries", 0)) or always:
            raise make_error()

    CASES[name] = functools.partial(run.send_with_options, **of_message or {})


case("killed", kill_process, always=False, max_retries=0)
case("limit", KeyError, max_retries=4)
case("message_forbids", KeyError, of_message={"max_retries": 0})
case("message_allows", KeyError, of_message={"max_retries": 1}, max_retries=0)
case("throws", KeyError, throws=KeyError)
case("retry_when", KeyError, retry_when=lambda retries, _: retries < 1, max_retries=0)
case("retry", dramatiq.Retry, max_retries=1)
case("skip", SkipMessage)


def run_in_test(name):
    CASES[name]()
    dramatiq.Worker(broker, worker_threads=1).start()
    broker.join("default")


def drain():
    """`join` looks at the queue and at its delay queue in turn, so it can miss a message that moves between them."""
    while redis.Redis.from_url(URL).exists("dramatiq:default.msgs", "dramatiq:default.DQ.msgs"):
        broker.join("default")


def work():
    dramatiq.Worker(broker, worker_threads=1, worker_timeout=20).start()
    drain()
    for name in remaining(CASES):
        CASES[name]()
        drain()
