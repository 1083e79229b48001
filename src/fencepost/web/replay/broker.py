"""The broker of a task in a replay. The examiner holds its messages, so that they outlast a crash."""

from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.web.data.units import Message
from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import Keeping, Retrying, Taking


@dataclass(frozen=True)
class RelayedBroker:
    """Implements ``Broker``."""

    link: Link

    def take(self) -> Sequence[Message]:
        messages: Sequence[Message] = self.link.ask(Taking())
        return messages

    def keep(self, messages: Sequence[Message]) -> None:
        self.link.ask(Keeping(messages))

    def wait_for_retry(self, messages: Sequence[Message], *, is_delayed: bool) -> None:
        self.link.ask(Retrying(messages, is_delayed))
