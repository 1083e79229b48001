"""The connection from a replay to its examiner."""

import os
import threading
from typing import Any, NoReturn

from fencepost.web.channel import Channel
from fencepost.web.records import NotExamined
from fencepost.web.replay.messages import Crash

MAX_DESCRIPTOR = 4096


class Link:
    """A checkpoint installs its hooks once, for all replays. Each replay then connects the link that they hold."""

    def __init__(self) -> None:
        self._channel: Channel | None = None
        self._lock = threading.RLock()

    @property
    def is_connected(self) -> bool:
        return self._channel is not None

    def connect(self, channel: Channel) -> None:
        self._channel = channel

    def ask(self, message: object) -> Any:
        """Send a message, and wait until the examiner lets the replay continue. Outside of a replay, do nothing."""
        if self._channel is None:
            return None
        with self._lock:
            try:
                reply = self._channel.ask(message)
            except (EOFError, OSError):
                os._exit(1)
            if isinstance(reply, Crash):
                self.end(reply)
            return reply

    def give_up(self, reason: str) -> NoReturn:
        """End the replay before it does harm. The application could catch an exception, and try another way."""
        if self._channel is None:
            raise NotExamined(reason)
        self.end(NotExamined(reason))

    def end(self, message: object) -> NoReturn:
        """Exit with a last message. When it arrives, the connections to the copy are closed already."""
        assert self._channel is not None  # noqa: S101 - only a replay may end
        try:
            with self._lock:
                own = self._channel.fileno()
                os.closerange(0, own)
                os.closerange(own + 1, MAX_DESCRIPTOR)
                self._channel.send(message)
        finally:
            os._exit(0)
