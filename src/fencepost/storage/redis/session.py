"""The state that the server keeps for one connection."""

from dataclasses import dataclass, field

from fencepost.program.resp import RedisCommand

_SUBSCRIPTIONS = (b"SUBSCRIBE", b"PSUBSCRIBE", b"SSUBSCRIBE", b"MONITOR")


@dataclass
class RedisSession:
    database: bytes
    is_listening: bool = False
    """Whether the server may send data unasked, such as messages. The client reads those without any packet."""
    _queued: list[RedisCommand] | None = None
    _watches: list[RedisCommand] = field(default_factory=list)

    @property
    def in_transaction(self) -> bool:
        return self._queued is not None

    def advance(self, command: RedisCommand) -> list[RedisCommand]:
        """Follow a command, and return those that take effect with it. ``EXEC`` also repeats the ``WATCH`` commands."""
        name = command[0].upper()
        if name == b"MULTI":
            self._queued = self._queued or []
        elif name == b"RESET":
            self._end_transaction()
            self.database = b"0"
        elif self._queued is None:
            return self._execute(command)
        elif name == b"EXEC":
            executed = [*self._watches, *(effect for queued in self._queued for effect in self._execute(queued))]
            self._end_transaction()
            return executed
        elif name == b"DISCARD":
            self._end_transaction()
        else:
            self._queued.append(command)
        return []

    def _execute(self, command: RedisCommand) -> list[RedisCommand]:
        name = command[0].upper()
        if name == b"UNWATCH":
            self._watches = []
            return []
        if name == b"WATCH":
            self._watches.append(command)
        elif name == b"SELECT":
            self.database = command[-1]
        elif name in _SUBSCRIPTIONS or (name == b"CLIENT" and b"TRACKING" in map(bytes.upper, command[1:2])):
            self.is_listening = True
        return [command]

    def _end_transaction(self) -> None:
        self._queued = None
        self._watches = []
