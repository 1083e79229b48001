"""The patches of the drivers of servers are reversible, and pass on whole commands."""

import contextlib
import socket

import asyncpg.protocol
import psycopg
import pytest

from fencepost.program.asyncpg_patch import intercept_asyncpg
from fencepost.program.psycopg_patch import intercept_psycopg
from fencepost.program.resp import encode_commands
from fencepost.program.socket_patch import intercept_packets


@pytest.mark.parametrize(
    ("intercept", "patched_class"),
    [
        (intercept_psycopg, psycopg.Connection),
        (intercept_psycopg, psycopg.AsyncConnection),
        (intercept_asyncpg, asyncpg.protocol.Protocol),
        (intercept_packets, socket.socket),
    ],
)
def test_a_patch_leaves_the_class_as_it_was(intercept, patched_class):
    before = dict(vars(patched_class))
    with intercept(contextlib.nullcontext):
        assert vars(patched_class) != before
    assert vars(patched_class) == before


def test_the_pieces_of_a_command_are_sent_as_one_packet():
    command = encode_commands(["SET", "key", "value"])
    packets = []

    def record(packet):
        packets.append(packet.data)
        return False

    client, server = socket.socketpair()
    with client, server, intercept_packets(record):
        client.sendall(command[:10])
        client.sendall(command[10:])
        assert server.recv(1024) == command
    assert packets == [command]
