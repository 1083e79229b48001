"""An examiner's side of a checkpoint."""

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.web.channel import Channel
from fencepost.web.records import NotExamined, Recording
from fencepost.web.replay.messages import CreateTables, Prepare, Replay, Target
from fencepost.web.replay.warmup import Loadable
from fencepost.web.translation import Translation


class Replayer:
    """Can make one recorded request any number of times. Closing the channel ends the checkpoint and its forks."""

    def __init__(self, recording: Recording, channel: Channel) -> None:
        self.recording = recording
        self._channel = channel
        self._target: Target | None = None
        self._warm_up: list[Loadable] = []

    def create_tables(self, target: Target) -> list[str]:
        with self._fork(CreateTables(target, self.recording.snapshot)) as fork:
            return list(receive(fork))

    def prepare(self, target: Target) -> None:
        """Point the checkpoint at a copy. That is possible only once."""
        if self._target is None:
            _send(self._channel, Prepare(target))
            receive(self._channel)
            self._target = target
        elif target != self._target:
            raise NotExamined("changes its tables in the middle of a test")

    def replay(self, elapsed_s: float, translation: Translation) -> contextlib.AbstractContextManager[Channel]:
        """Start a replay, and return the channel to it."""
        warm_up, self._warm_up = self._warm_up, []
        return self._fork(Replay(elapsed_s, warm_up, translation))

    def note_loaded(self, loadables: Sequence[Loadable]) -> None:
        self._warm_up += loadables

    @contextlib.contextmanager
    def _fork(self, message: object) -> Iterator[Channel]:
        ours, theirs = Channel.pair()
        with contextlib.closing(ours):
            with contextlib.closing(theirs):
                _send(self._channel, message, [theirs])
            yield ours


def receive(channel: Channel) -> Any:
    """Return the next message of a checkpoint or a replay. Raise ``NotExamined`` if it has given up."""
    try:
        message = channel.receive()
    except EOFError:
        raise NotExamined("exits its process when it is replayed") from None
    if isinstance(message, NotExamined):
        raise message
    return message


def _send(channel: Channel, message: object, attachments: Sequence[Channel] = ()) -> None:
    try:
        channel.send(message, attachments)
    except OSError:
        raise NotExamined("has lost its checkpoint, perhaps for lack of memory") from None
