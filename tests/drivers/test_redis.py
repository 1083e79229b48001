"""The patch of sockets is reversible, and passes on whole commands."""

import socket

from fencepost.drivers.redis import intercept_packets
from fencepost.drivers.resp import encode_commands


def test_the_patch_leaves_the_class_as_it_was():
    before = dict(vars(socket.socket))
    with intercept_packets(lambda _packet: False):
        assert vars(socket.socket) != before
    assert vars(socket.socket) == before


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
