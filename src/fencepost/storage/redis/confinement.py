"""Keeps the code under test within the database that Fencepost has borrowed on the user's server."""

import socket
import weakref
from typing import NoReturn

from fencepost.guard.addresses import ServerURL
from fencepost.guard.rules import guard
from fencepost.program.resp import HANDSHAKE_COMMANDS, RedisCommand, encode_commands, split_commands

SERVER_WIDE_COMMANDS = (b"FLUSHALL", b"SWAPDB")


class Confinement:
    """Checks the commands that are sent to the server of ``url`` against the database in that URL."""

    def __init__(self, url: ServerURL) -> None:
        self._url = url
        self._selected: weakref.WeakSet[socket.socket] = weakref.WeakSet()  # all others are still in database 0

    def confine(self, connection: socket.socket, packet: bytes) -> bytes:
        """Return the packet to send instead. Raise ``ConfigError`` if a command would reach another database."""
        commands, _ = split_commands(packet)
        if not commands:
            return packet
        for command in commands:
            self._confine_command(connection, command)
        return encode_commands(*commands)

    def _confine_command(self, connection: socket.socket, command: RedisCommand) -> None:
        name = command[0].upper()
        if name == b"SELECT":
            command[-1] = self._own_database(command[-1])
            self._selected.add(connection)
        elif name in SERVER_WIDE_COMMANDS:
            self._refuse(f"0 to 15 ({name.decode()})")
        elif name not in HANDSHAKE_COMMANDS and connection not in self._selected:
            self._refuse("0")

    def _own_database(self, requested: bytes) -> bytes:
        """Return the number of the borrowed database if that is meant: the code may remember that of its import."""
        database = requested.decode(errors="replace")
        if database != self._url.database and not guard.redirection(self._url.endpoint, database):
            self._refuse(database)
        return self._url.database.encode()

    def _refuse(self, database: str) -> NoReturn:
        guard.refuse_database(self._url.kind, self._url.endpoint, database, can_be_allowed=False)
