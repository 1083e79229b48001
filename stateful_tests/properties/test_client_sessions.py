"""``run_client`` with publishers that split their lines, are slow, fall silent, or do not read.

The calls of ``asyncio.sleep`` take no real time; see ``execution/network.py``.
"""

import asyncio

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.servers import answers_to
from chaos.targets import Client
from model import client as model
from model.comparison import assert_same
from model.operations import OPERATIONS
from stateful_tests.cases.effort import examples
from stateful_tests.execution.files import count_descriptors
from stateful_tests.execution.network import FOREVER_S, TIMEOUT_S, run_session

TWO_EVENTS = b"EVENT 0 7\nEVENT 1 -2\n"


def check_ended(session, path):
    """Assert that the call made one connection, ended by itself, and closed both the connection and the store."""
    assert session.elapsed_s < FOREVER_S
    assert (session.connections, session.open_connections, count_descriptors(path)) == (1, 0, 0)


def sending(pieces, received):
    """Return a publisher that sends each piece as a packet of its own, ends its stream, and reads the answers."""

    async def publish(reader, writer):
        async def read():
            while data := await reader.read(100):
                received.extend(data)

        reading = asyncio.ensure_future(read())
        for piece in pieces:
            writer.write(piece)
            await asyncio.sleep(0.01)
        writer.write_eof()
        await reading

    return publish


@examples(10)
@given(cuts=st.lists(st.integers(1, len(TWO_EVENTS) - 1), max_size=3, unique=True).map(sorted))
def test_a_session_matches_the_model_however_the_bytes_arrive(programs, client, cuts):
    pieces = [TWO_EVENTS[start:end] for start, end in zip([0, *cuts], [*cuts, None], strict=True)]
    after, expected = model.receive(model.State(), TWO_EVENTS)
    received = bytearray()
    hooks = []
    with programs["client"].database(model.State()) as database:
        session = run_session(client, database.path, sending(pieces, received), fault=hooks.append)
        assert (session.result, received) == ((1, 5), expected)
        expected_hooks = list(OPERATIONS["apply_event"].prescribed_hooks)
        assert [hook for hook in hooks if hook in expected_hooks] == expected_hooks * 2
        database.check_rows(after)


@pytest.mark.parametrize(
    "rest",
    [b"", b"EVENT 2 1", b"EVENT 2  1\n", b"x" * 200 + b"\n", b"EVENT 3 1\n", b"EVENT 0 1\n"],
    ids=["nothing", "fragment", "malformed", "too long", "gap", "conflict"],
)
def test_nothing_is_applied_after_an_error_and_everything_is_closed(client, path, rest):
    following = b"EVENT 2 1\n" if rest.endswith(b"\n") else b""
    after, expected = model.receive(model.State(), TWO_EVENTS)
    received = bytearray()
    session = run_session(client, path, sending([TWO_EVENTS, rest + following], received))
    check_ended(session, path)
    assert received == expected
    assert_same(Client.read_committed(path), after, "rows")


def test_each_ack_follows_its_commit_and_the_timeout_limits_each_wait_alone(client, path):
    seen = []

    async def publish(reader, writer):
        await reader.readline()
        for seq in range(3):
            await asyncio.sleep(TIMEOUT_S - 1)
            writer.write(model.format_line(seq, 1))
            seen.append((await reader.readline(), Client.read_committed(path).checkpoint[0].last))
        writer.close()

    assert run_session(client, path, publish).result == (2, 3)
    assert seen == [(b"ACK 0\n", 0), (b"ACK 1\n", 1), (b"ACK 2\n", 2)]


def test_the_timeout_does_not_count_the_time_in_the_database(client, path):
    def take_long(_hook):
        asyncio.get_running_loop().selector.skipped_s += 2 * TIMEOUT_S

    assert run_session(client, path, sending([TWO_EVENTS], bytearray()), fault=take_long).result == (1, 5)


def test_an_event_whose_hook_raises_is_not_acknowledged(client, path):
    def fault(hook):
        if hook == "after-total":
            raise KeyError(hook)

    received = bytearray()
    check_ended(run_session(client, path, sending([TWO_EVENTS], received), fault=fault), path)
    assert received == b"RESUME -1\n"


def test_a_session_lasts_until_the_publisher_ends_it(client, path):
    lines = [b"EVENT 0 7\n"] * 10_500 + [b"EVENT 1 5\n"]
    assert answers_to(client, path, lines).endswith(b"ACK 0\nACK 1\n")


async def fall_silent(_reader, writer):
    writer.write(b"EVENT 0 7\nEVENT")


async def never_read(_reader, writer):
    writer.write(b"EVENT 0 7\n" * 15_000)  # the ACKs exceed asyncio's buffer, so the client has to wait


async def end_without_reading(_reader, writer):
    writer.write(b"EVENT 0 7\n" * 3_000)  # the ACKs fit into asyncio's buffer, so only closing has to wait
    writer.write_eof()


@pytest.mark.parametrize("publisher", [None, fall_silent, never_read, end_without_reading])
def test_every_wait_for_the_network_times_out(client, path, publisher):
    session = run_session(client, path, publisher, timeout_s=1)
    assert session.elapsed_s < 10
    assert (session.connections, count_descriptors(path)) == (1, 0)


def test_a_line_that_is_too_long_is_not_read_to_its_end(client, path):
    async def publish(_reader, writer):
        writer.write(b"EVENT 0 " + b"1" * 1000)

    session = run_session(client, path, publish)
    check_ended(session, path)
    assert session.elapsed_s < TIMEOUT_S


def test_a_connection_that_is_reset_is_not_made_again(client, path):
    async def publish(_reader, writer):
        writer.transport.abort()

    check_ended(run_session(client, path, publish), path)


def test_a_canceled_session_closes_the_connection_and_the_store(client, path):
    session = run_session(client, path, fall_silent, timeout_s=2 * FOREVER_S)
    assert (session.open_connections, count_descriptors(path)) == (0, 0)
