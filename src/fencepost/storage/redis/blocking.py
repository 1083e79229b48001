"""Keeps blocking commands from blocking in the server, where only a timer could end the wait.

Such a command is held back until it would return at once. If its timeout expires, a command with the same response as
a timeout takes its place.
"""

import re
from abc import ABC, abstractmethod

from fencepost.drivers.resp import RedisCommand
from fencepost.storage.redis.connection import AdminConnection, RedisError
from fencepost.storage.redis.timeouts import NO_TIMEOUT, STREAM_READS, timeout_index, timeout_s_of

_VALID_TIMEOUT = re.compile(rb"(\d+\.?\d*|\.\d+)(e[-+]?\d+)?")
_MOVES = (b"BLMOVE", b"BRPOPLPUSH")  # their second key is the destination


class BlockingCommand(ABC):
    """A command that waits until one of ``keys`` has something for it."""

    def __init__(self, command: RedisCommand, timeout_index: int, keys: list[bytes]) -> None:
        self.keys = keys
        self.can_time_out = not NO_TIMEOUT.fullmatch(command[timeout_index])
        self.timeout_s = timeout_s_of(command)
        self._command = list(command)
        self._timeout_index = timeout_index

    @abstractmethod
    def is_ready(self, admin: AdminConnection) -> bool:
        """Return whether the command would return at once. ``admin`` must be in the database of the command."""

    @abstractmethod
    def when_ready(self) -> RedisCommand:
        """Return the command to send after ``is_ready``."""

    @abstractmethod
    def after_timeout(self) -> RedisCommand:
        """Return a command that changes nothing, and gets the response of a timeout."""

    def after_deadlock(self) -> RedisCommand:
        """Return a command that the server rejects. A client would retry after an error of the connection."""
        command = list(self._command)
        command[self._timeout_index] = b"-1"
        return command


class _Pop(BlockingCommand):
    """Takes from a list or a sorted set. The server deletes such a key when it becomes empty."""

    def is_ready(self, admin: AdminConnection) -> bool:
        return bool(admin.execute("EXISTS", *self.keys))

    def when_ready(self) -> RedisCommand:
        return self._command

    def after_timeout(self) -> RedisCommand:
        return [b"LPOP", self.keys[0], b"1"]


class _StreamRead(BlockingCommand):
    """``XREAD`` or ``XREADGROUP``, which end with one id for each key."""

    def is_ready(self, admin: AdminConnection) -> bool:
        try:
            if self._command[0].upper() == b"XREADGROUP":
                return any(self._has_news_for_group(admin, key, start) for key, start in self._starts())
            self._command[-len(self.keys) :] = [_fixed_id(admin, key, start) for key, start in self._starts()]
            return bool(admin.execute(*self.when_ready()))
        except RedisError:  # the command will fail in the same way
            return True

    def when_ready(self) -> RedisCommand:
        return self._command[: self._timeout_index - 1] + self._command[self._timeout_index + 1 :]  # without BLOCK

    def after_timeout(self) -> RedisCommand:
        return self.when_ready()

    def _starts(self) -> list[tuple[bytes, bytes]]:
        return list(zip(self.keys, self._command[-len(self.keys) :], strict=True))

    def _has_news_for_group(self, admin: AdminConnection, key: bytes, start: bytes) -> bool:
        if start != b">":  # this reads the pending entries, and never blocks
            return True
        for fields in admin.execute("XINFO", "GROUPS", key):
            group = dict(zip(fields[::2], fields[1::2], strict=True))
            if group[b"name"] == self._command[2]:
                return bool(admin.execute("XREAD", "COUNT", 1, "STREAMS", key, group[b"last-delivered-id"]))
        return True  # the command fails without the group


def _fixed_id(admin: AdminConnection, key: bytes, start: bytes) -> bytes:
    """Replace ``$``, which means the end of the stream at the beginning of the wait."""
    if start != b"$":
        return start
    entries = admin.execute("XREVRANGE", key, "+", "-", "COUNT", 1)
    return bytes(entries[0][0]) if entries else b"0-0"


def may_block(command: RedisCommand) -> bool:
    return timeout_index(command) is not None


def blocking_command(command: RedisCommand, keys: list[bytes]) -> BlockingCommand | None:
    """Return None if the command does not block, or if the server will reject it."""
    index = timeout_index(command)
    if index is None or not keys or not _VALID_TIMEOUT.fullmatch(command[index]):
        return None
    name = command[0].upper()
    if name in STREAM_READS:
        return _StreamRead(command, index, keys)
    return _Pop(command, index, keys[:1] if name in _MOVES else keys)
