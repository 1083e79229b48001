"""On random programs, the reduction by keys loses no outcome."""

import itertools
import random
from functools import partial

import pytest
import redis

from fencepost.schedules.footprints import OPAQUE
from fencepost.storage.redis.footprints import ALL_KEYS
from tests.storage.brute_force import BrokenIndependence

SCRIPT = "return(redis.call('incrby','b',ARGV[1]))"
TOPICS = {
    "strings": [
        *("GET {key}", "MGET a b", "SET {key} {value}", "SET {key} {value} NX", "SET {key} {value} XX"),
        *("SET {key} {value} GET", "SETNX {key} {value}", "DEL {key}", "GETDEL {key}", "RENAME {key} c", "DBSIZE"),
        *("FLUSHDB", "EXPIRE {key} {value}00", "PTTL {key}", "INCR a; GET b", f"EVAL {SCRIPT} 0 {{value}}"),
    ],
    "transactions": [
        *("WATCH {key}", "WATCH a b", "MULTI; INCR {key}; EXEC", "MULTI; GET a; INCR c; EXEC", "UNWATCH"),
        *("MULTI", "EXEC", "SET {key} {value}", "SET {key} {value}", "SETNX {key} {value}", "GET {key}"),
    ],
    "lists": [
        *("RPUSH l{key} {value}", "RPUSH l{key} {value}", "LPOP l{key}", "BLPOP l{key} 5", "BRPOP la lb 5"),
        *("BLMOVE la lb LEFT RIGHT 5", "LLEN l{key}", "INCR a; BLPOP l{key} 5; GET a", "BLPOP l{key} 0", "DEL l{key}"),
    ],
    "streams": [
        *("XADD s * n {value}", "XADD s * n {value}", "XREAD BLOCK 5000 STREAMS s $", "XREAD BLOCK 5000 STREAMS s 0"),
        *("XREADGROUP GROUP g me COUNT 1 BLOCK 5000 STREAMS s >", "XPENDING s g", "XTRIM s MAXLEN 0", "XLEN s"),
    ],
}


def send_packets(url, packets):
    """Commands that are separated by a semicolon are sent together."""
    connection = redis.Connection(**redis.connection.parse_url(url))
    responses = []
    try:
        for packet in packets:
            commands = [command.split() for command in packet.split(";")]
            connection.send_packed_command(connection.pack_commands(commands))
            responses += [read_response(connection) for _ in commands]
    finally:
        connection.disconnect()
    return tuple(responses)


def read_response(connection):
    try:
        return str(connection.read_response())
    except redis.ResponseError as error:
        return str(error)


def random_program(keys, topic, seed):
    generator = random.Random(seed)
    lengths = generator.choice([(2, 2), (2, 2), (3, 2), (1, 1, 1), (2, 1, 1)])
    values = itertools.count(1)
    keys.seed = ["XGROUP CREATE s g $ MKSTREAM", *generator.sample(["SET a 0", "SET b 0", "RPUSH la 0"], 2)]

    def packet():
        return generator.choice(TOPICS[topic]).format(key=generator.choice("aab"), value=next(values))

    return [partial(send_packets, keys.url, [packet() for _ in range(length)]) for length in lengths]


@pytest.mark.slow
@pytest.mark.parametrize("topic", TOPICS)
def test_the_reduction_loses_no_outcome_in_either_order_of_the_actors(keys, topic):
    for seed in range(6):
        actors = random_program(keys, topic, seed)
        expected = keys.brute_force(*actors).outcomes
        for outcomes in keys.explore_in_both_orders(*actors):
            assert outcomes == expected, seed


@pytest.mark.parametrize(
    ("topic", "is_overlooked"),
    [
        pytest.param("transactions", lambda access: not access.writes, id="reads"),
        pytest.param("lists", lambda access: access.writes, id="writes"),
        pytest.param("strings", lambda access: access.region == ALL_KEYS, id="all keys"),
        pytest.param("strings", lambda access: access == OPAQUE, id="scripts"),
    ],
)
def test_the_comparison_catches_a_broken_relation(keys, topic, is_overlooked):
    def loses_an_outcome(seed):
        actors = random_program(keys, topic, seed)
        broken = keys.explore(*actors, independence=BrokenIndependence(is_overlooked))
        return broken.outcomes < keys.explore(*actors).outcomes

    assert any(map(loses_an_outcome, range(100)))
