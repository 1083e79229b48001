"""The parser of messages, and the decoding of addresses and parameters."""

import contextlib
import itertools

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.postgres_proxy.address import ServerAddress, server_address, url_with_address
from fencepost.postgres_proxy.literals import ARRAY_TYPES, TypeOid, WireValue, sql_literal, with_literals
from fencepost.postgres_proxy.requests import SessionNames, WireRequest
from fencepost.postgres_proxy.wire import (
    CLIENT_LIMITS,
    MAX_CONTROL_BYTES,
    MAX_DATA_BYTES,
    MAX_STARTUP_BYTES,
    SERVER_LIMITS,
    FromClient,
    FromServer,
    MessageParser,
    ProtocolViolation,
    WireMessage,
    encode_messages,
)

quick = settings(max_examples=100, deadline=None, database=None)
small_messages = st.builds(WireMessage, st.sampled_from(FromClient), st.binary(max_size=30))
large_messages = st.integers(2**16 - 10, 2**18).map(lambda size: WireMessage(FromClient.COPY_DATA, b"Q" * size))


def parse(packets):
    parser = MessageParser(CLIENT_LIMITS)
    messages = []
    for packet in packets:
        parser.feed(packet)
        messages.extend(iter(parser.next_message, None))
    return messages


@quick
@given(st.lists(small_messages | large_messages, max_size=6), st.data())
def test_messages_do_not_depend_on_packet_boundaries(messages, data):
    stream = encode_messages(messages)
    cuts = sorted(data.draw(st.lists(st.integers(0, len(stream)))))
    assert parse(stream[start:end] for start, end in itertools.pairwise([0, *cuts, len(stream)])) == messages


@quick
@given(
    st.lists(st.builds(WireMessage, st.sampled_from([FromServer.DATA_ROW, FromServer.ERROR]), st.binary(max_size=9))),
    st.integers(1, 40),
)
def test_batches_have_all_rows_and_nothing_else(messages, packet_size):
    stream = encode_messages(messages)
    parser = MessageParser(SERVER_LIMITS)
    parts = []
    for start in range(0, len(stream), packet_size):
        parser.feed(stream[start : start + packet_size])
        parts.extend(iter(lambda: parser.next_rows() or parser.next_message(), None))
    assert encode_messages(parts) == stream
    others = [part for part in parts if part.kind != FromServer.DATA_ROW]
    assert others == [message for message in messages if message.kind != FromServer.DATA_ROW]
    assert sum(part.row_count for part in parts if part.kind == FromServer.DATA_ROW) == len(messages) - len(others)


@quick
@given(st.lists(small_messages, min_size=1, max_size=6))
def test_a_message_appears_only_with_its_last_byte(messages):
    single_bytes = [bytes([byte]) for byte in encode_messages(messages)]
    assert parse(single_bytes[:-1]) == messages[:-1]
    assert parse(single_bytes) == messages


@quick
@given(st.binary(max_size=40) | st.lists(small_messages).map(encode_messages))
def test_arbitrary_bytes_raise_nothing_but_a_protocol_violation(stream):
    request = WireRequest(SessionNames(), "utf-8")
    with contextlib.suppress(ProtocolViolation):
        messages = parse([stream])
        assert stream.startswith(encode_messages(messages))
        for message in messages:
            if request.accepts(message):
                request.add(message)


@pytest.mark.parametrize(
    ("kind", "length"), [(b"Q", MAX_DATA_BYTES + 1), (b"Q", 2**32 - 1), (b"S", MAX_CONTROL_BYTES + 1), (b"Q", 3)]
)
def test_an_invalid_length_is_refused_before_the_body(kind, length):
    with pytest.raises(ProtocolViolation, match=f"invalid message length {length}"):
        parse([kind + length.to_bytes(4)])


def test_a_long_startup_packet_is_refused_before_its_body():
    parser = MessageParser(CLIENT_LIMITS)
    parser.feed((MAX_STARTUP_BYTES + 1).to_bytes(4))
    with pytest.raises(ProtocolViolation, match="the limit is 10000 bytes"):
        parser.next_startup_packet()


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("SELECT $1, $2, $1, $3", "SELECT -5, 'it''s $1', -5, $3"),
        ("SELECT 1-$1", "SELECT 1- -5"),
        ("SELECT '$1''$1', E'\\'$1', \"$1\", a$1, $1", "SELECT '$1''$1', E'\\'$1', \"$1\", a$1, -5"),
        ("SELECT $$ $1 $$, $a$ $$ $1 $a$, $1", "SELECT $$ $1 $$, $a$ $$ $1 $a$, -5"),
        ("SELECT /* ' */ $1 -- it's $1\n, $1", "SELECT /* ' */ -5 -- it's $1\n, -5"),
    ],
)
def test_only_placeholders_are_replaced(sql, expected):
    parameters = [WireValue(b"-5", TypeOid.INT4, is_binary=False), WireValue(b"it's $1", 0, is_binary=False)]
    assert with_literals(sql, parameters, "utf-8") == expected


@quick
@given(st.binary(max_size=40), st.sampled_from([*TypeOid, *ARRAY_TYPES]), st.booleans())
def test_any_parameter_becomes_a_single_literal_or_none(data, oid, is_binary):
    literal = sql_literal(WireValue(data, oid, is_binary), "utf-8")
    if literal is not None and literal.startswith("'"):
        assert "'" not in literal[1:-1].replace("''", "")
    elif literal not in (None, "TRUE", "FALSE"):
        assert float(literal) == float(literal)


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("postgresql://ann:p%40ss@localhost:6000/shop", ServerAddress("localhost", 6000)),
        ("postgresql://[::1]/shop?sslmode=verify-full", ServerAddress("::1", 5432, "verify-full")),
        ("postgresql:///shop?host=/run/Pg&port=6000", ServerAddress("/run/Pg", 6000)),
        ("postgresql://db/shop?hostaddr=127.0.0.2", ServerAddress("127.0.0.2")),
        ("postgresql://%2Frun%2FPg/shop", ServerAddress("/run/Pg")),
        ("postgresql://db/shop?sslrootcert=system", ServerAddress("db", 5432, "verify-full", "system")),
        ("postgresql+asyncpg://localhost/shop?ssl=require", ServerAddress("localhost", 5432, "require")),
    ],
)
def test_server_address(url, expected, monkeypatch):
    for name in ("PGHOSTADDR", "PGPORT", "PGSSLMODE"):
        monkeypatch.delenv(name, raising=False)
    assert server_address(url) == expected


def test_the_environment_can_demand_tls(monkeypatch):
    monkeypatch.setenv("PGSSLMODE", "require")
    assert server_address("postgresql://localhost/shop").sslmode == "require"


def test_several_hosts_are_refused():
    with pytest.raises(ValueError, match="several PostgreSQL servers"):
        server_address("postgresql://one:1,two:2/shop")


def test_the_url_of_a_proxy_keeps_everything_but_the_address_and_tls(monkeypatch):
    monkeypatch.delenv("PGSSLMODE", raising=False)
    url = "postgresql://ann:p%40ss@db/shop?sslmode=require&options=-c%20a%3Db"
    assert url_with_address(url, ServerAddress("127.0.0.1", 7)) == (
        "postgresql://ann:p%40ss@127.0.0.1:7/shop?options=-c%20a%3Db"
    )
