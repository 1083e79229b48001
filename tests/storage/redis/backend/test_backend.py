"""Races on Redis are found with any client, and no timer decides what an actor sees."""

import random
import time
from functools import partial

import pytest
import redis
import redis.asyncio

from fencepost.gate.engine.process_host import ProcessHost
from fencepost.storage.redis.responses import split_responses


def increment(client, key="n"):
    value = int(client.get(key) or 0) + 1
    client.set(key, value)
    return value


@pytest.mark.parametrize("host", [None, ProcessHost], ids=["threads", "processes"])
def test_an_update_is_lost(keys, host):
    exploration = keys.explore(*(partial(increment, client) for client in keys.clients[:2]), host=host)
    assert exploration.results == {(1, 2), (2, 1), (1, 1)}


@pytest.mark.parametrize("protocol", [2, 3])
def test_an_asyncio_client_is_scheduled_and_waits(keys, protocol):
    async def execute(*commands):
        async with redis.asyncio.Redis.from_url(keys.url, protocol=protocol) as client:
            return str([await client.execute_command(*command.split()) for command in commands])

    exploration = keys.explore(
        partial(execute, "BLMOVE a b LEFT LEFT 0", "GET n"), partial(execute, "LPUSH a x", "INCR n")
    )
    assert {seen for seen, _ in exploration.results} == {"[b'x', None]", "[b'x', b'1']"}


def test_different_keys_and_failed_attempts_commute(keys):
    first, second, _ = keys.clients
    keys.seed = ["SET lock taken"]
    assert keys.explore(partial(increment, first, "a"), partial(increment, second, "b")).schedules == 1
    assert keys.explore(partial(first.set, "lock", 1, nx=True), partial(second.set, "lock", 2, nx=True)).schedules == 1


def test_exec_reads_the_watched_keys(keys):
    def transact():
        with keys.clients[0].pipeline() as pipeline:
            pipeline.watch("watched")
            pipeline.multi()
            pipeline.set("other", 1)
            try:
                return pipeline.execute() == [True]
            except redis.WatchError:
                return False

    assert keys.explore(transact, partial(keys.clients[1].incr, "watched")).results == {(True, 1), (False, 1)}


def test_a_script_that_is_loaded_on_demand_is_loaded_in_each_schedule(keys):
    scripts = [client.register_script("return redis.call('incr', 'n')") for client in keys.clients[:2]]
    assert keys.explore(*scripts).results == {(1, 2), (2, 1)}


@pytest.mark.parametrize(
    "command",
    [
        "BLPOP a b 0.001",
        "BLMOVE a b LEFT RIGHT 0.001",
        "BZPOPMIN a 0.001",
        "BLMPOP 0.001 2 a b LEFT",
        "BLPOP 1",
        "BLPOP s 1",
        "XREAD BLOCK 1 STREAMS s $",
        "XREADGROUP GROUP g me BLOCK 1 STREAMS s >",
        "XREADGROUP GROUP g me BLOCK 1 STREAMS s 0",
        "XREADGROUP GROUP missing me BLOCK 1 STREAMS s >",
    ],
)
def test_a_blocking_command_has_the_same_response_as_without_a_scheduler(keys, command):
    def execute():
        try:
            return str(keys.clients[0].execute_command(*command.split()))
        except redis.ResponseError as error:
            return str(error)

    keys.seed = ["XGROUP CREATE s g $ MKSTREAM"]
    keys.reset()
    expected = execute()
    assert keys.explore(execute).results == {(expected,)}


def test_a_blocking_command_waits_in_the_database_that_it_selected(keys):
    with redis.Redis.from_url(keys.url.removesuffix("0") + "1") as client:
        exploration = keys.explore(partial(client.blpop, "a"), partial(client.rpush, "a", "x"))
    assert exploration.results == {((b"a", b"x"), 1)}


def test_waiting_forever_is_a_deadlock(keys):
    assert keys.explore(partial(keys.clients[0].blpop, "a"), partial(keys.clients[1].get, "a")).can_deadlock


def test_a_key_expires_only_by_the_virtual_clock(keys, instruments):
    def hold_lease():
        keys.clients[0].set("lease", 1, px=1)
        time.sleep(0.03)  # the server looks for expired keys every 10 ms
        was_held = keys.clients[0].exists("lease")
        instruments.clock.advance(0.002)
        return was_held, keys.clients[0].exists("lease")

    assert keys.explore(hold_lease).results == {((1, 0),)}


def test_a_step_lasts_until_a_large_pipeline_is_executed(keys):
    def send_only():
        connection = keys.clients[0].connection_pool.get_connection()
        commands = [("SET", "large", "x" * 2**22), ("GET", "large"), ("SET", "last", 1)]
        connection.send_packed_command([b"".join(connection.pack_commands(commands))])
        seen = keys.clients[1].get("last")
        for _ in commands:
            connection.read_response()
        keys.clients[0].connection_pool.release(connection)
        return seen

    assert keys.explore(send_only).results == {("1",)}


def test_a_subscriber_may_look_before_or_after_a_message(keys):
    def look():
        with keys.clients[0].pubsub() as subscription:
            subscription.subscribe("news")
            subscription.get_message()
            keys.clients[0].get("unrelated")
            return subscription.get_message() is not None

    exploration = keys.explore(look, partial(keys.clients[1].publish, "news", "x"))
    assert exploration.results == {(True, 1), (False, 0)}


def random_response(generator, depth=0):
    text = generator.choice([b"", b"x", b"\r\n", b"*1\r\n", b"$9"])
    simple = [
        b"+OK\r\n",
        b"-ERR no\r\n",
        b":-1\r\n",
        b"$-1\r\n",
        b"*-1\r\n",
        b"_\r\n",
        b"$%d\r\n%s\r\n" % (len(text), text),
    ]
    if depth > 2 or generator.random() < 0.6:
        return generator.choice(simple)
    kind, items_per_element = generator.choice([(b"*", 1), (b"~", 1), (b"%", 2)])
    length = generator.randrange(3)
    items = [random_response(generator, depth + 1) for _ in range(length * items_per_element)]
    return b"%s%d\r\n%s" % (kind, length, b"".join(items))


def test_only_complete_responses_are_counted():
    generator = random.Random(0)
    for _ in range(200):
        first, second = random_response(generator), random_response(generator)
        data = first + b">1\r\n+pushed\r\n" + second
        assert split_responses(data) == [first, second]
        for end in range(len(data)):
            assert split_responses(data[:end]) == ([first] if end >= len(first) else [])
