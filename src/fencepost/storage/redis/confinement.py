"""Keeps the code under test within the database that Fencepost borrowed on the user's server.

This guards against mistakes. ``docs/safety.md`` lists what it cannot see.
"""

import re
import socket
import weakref
from itertools import pairwise
from typing import NoReturn

from fencepost.base.callers import calling_line
from fencepost.base.notices import refuse
from fencepost.drivers.resp import HANDSHAKE_COMMANDS, RedisCommand, encode_commands, split_commands
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard

# MIGRATE makes the server itself write to any database, and RESET returns the connection to database 0.
UNCONFINABLE_COMMANDS = (b"FLUSHALL", b"SWAPDB", b"MIGRATE", b"RESET")

# Only a literal name can be recognized, not one that the script computes. `server` is Valkey's alias of `redis`.
_CALL_THAT_LEAVES_DATABASE = re.compile(
    rb"""\b(?:redis|server)\.p?call\s*\(\s*['"](SELECT|MOVE|SWAPDB|FLUSHALL)['"]""", re.IGNORECASE
)


class Confinement:
    """Checks the commands that are sent to the server of ``url`` against the database in that URL."""

    def __init__(self, url: ServerURL) -> None:
        self._url = url
        self._selected: weakref.WeakSet[socket.socket] = weakref.WeakSet()  # other connections are in database 0

    def confine(self, connection: socket.socket, packet: bytes) -> bytes:
        """Return the packet to send instead. Raise ``ConfigError`` if a command would reach another database."""
        commands, _ = split_commands(packet)
        if not commands:
            return packet
        for command in commands:
            self._check_connection(connection, command)
            self._check_command(command)
        return encode_commands(*commands)

    def _check_connection(self, connection: socket.socket, command: RedisCommand) -> None:
        """Require the connection to be in the borrowed database, and rewrite a SELECT of the import's database."""
        name = command[0].upper()
        if name == b"SELECT":
            database = command[-1].decode(errors="replace")
            # The code under test may remember the database that it had during its import.
            if database != self._url.database and not guard.redirection(self._url.endpoint, database):
                self._refuse_connection(database)
            command[-1] = self._url.database.encode()
            self._selected.add(connection)
        elif name not in HANDSHAKE_COMMANDS and connection not in self._selected:
            self._refuse_connection("0")

    def _check_command(self, command: RedisCommand) -> None:
        """Refuse a command that reaches from the borrowed database into another."""
        name = command[0].upper()
        if name in UNCONFINABLE_COMMANDS:
            self._refuse_command(name.decode())
        if any(database != self._url.database.encode() for database in _destination_databases(command)):
            self._refuse_command(name.decode())
        if call := _CALL_THAT_LEAVES_DATABASE.search(_script_source(command)):
            self._refuse_command(f"a script with {call[1].upper().decode()}")

    def _refuse_connection(self, database: str) -> NoReturn:
        guard.refuse_database(self._url.kind, self._url.endpoint, database, can_be_allowed=False)

    def _refuse_command(self, description: str) -> NoReturn:
        refuse(
            f"{calling_line()}: refused {description}, which can reach a database of Redis at {self._url.endpoint} that"
            " Fencepost does not own; run without --database to get a temporary server, where all commands are allowed"
        )


def reject_all(_connection: socket.socket, _packet: bytes) -> NoReturn:
    """Reject every packet of a process that has no database. The client sees a lost connection."""
    raise ConnectionResetError("Fencepost has released the Redis database that this connection was using")


def _destination_databases(command: RedisCommand) -> list[bytes]:
    """Return the databases that a MOVE or a COPY names."""
    match command[0].upper(), command[1:]:
        case b"MOVE", [_key, database, *_]:
            return [database]
        case b"COPY", [_source, _destination, *options]:
            return [value for option, value in pairwise(options) if option.upper() == b"DB"]
        case _:
            return []


def _script_source(command: RedisCommand) -> bytes:
    """Return the Lua source that a command runs or loads; empty for any other command."""
    match command[0].upper(), command[1:]:
        case b"EVAL" | b"EVAL_RO", [source, *_]:
            return source
        case b"SCRIPT" | b"FUNCTION", [subcommand, *_, source] if subcommand.upper() == b"LOAD":
            return source
        case _:
            return b""
