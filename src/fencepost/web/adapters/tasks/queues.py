"""A unit of work that a queue delivers, and may deliver again.

A replay plays the worker: it runs one ``DeliveryAttempt`` for each message, until the task has none left. The adapter
only says which messages an attempt leaves, both when it ends and if it is killed.

Invariants
----------
- Before the task runs, the broker knows what its queue would deliver after a kill. The replay that follows a crash
  starts with that, so it has the id, the counters and the arguments that a real worker would get.
- Any other replay starts with a new message.
- A message holds only what differs from the recorded call, since a test may pass arguments that cannot be pickled.
"""

import contextlib
import pickle
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from posix import urandom  # tests may replace `uuid.uuid4`
from typing import Any

from fencepost.web.adapters.tasks.base import RETURNS, Call
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.units import Broker, Ending, Message, Outcome, Production, Reason

MAX_ATTEMPTS = 25
"""The limit for a task that is retried forever. The highest default is that of Dramatiq, with 21 attempts."""
MAX_IMMEDIATE_RETRIES = 2
"""How many retries count as immediate. Without a limit, a task would spin while the other replay is paused."""

_POSTPONED = Outcome(Ending.REFUSED, "is retried later", reason=Reason.POSTPONED)


@dataclass
class DeliveryAttempt:
    """One delivery of a message."""

    message: Message
    broker: Broker
    waiting: list[Message]
    """The other messages of the task. Each call of Celery's ``retry`` sends one."""
    retries: list[Message] = field(default_factory=list)

    @property
    def changes(self) -> dict[str, Any]:
        """What the earlier attempts have passed to ``retry`` and ``redeliver_if_killed``."""
        return {name: pickle.loads(value) for name, value in self.message.changes.items()}  # noqa: S301 - our own

    def retry(self, *, is_delayed: bool, **changes: object) -> None:
        self.retries.append(self._next_message(changes, is_delayed=is_delayed))

    def redeliver_if_killed(self, **changes: object) -> None:
        self.broker.keep([self._next_message(changes, is_delayed=False), *self.waiting])

    def _next_message(self, changes: Mapping[str, object], *, is_delayed: bool) -> Message:
        pickled = dict(self.message.changes)
        for name, value in changes.items():
            with contextlib.suppress(Exception):  # it holds a mock, say, so the recorded value has to do
                pickled[name] = pickle.dumps(value)
        return Message(self.message.id, pickled, is_delayed)


class QueuedCall(Call):
    """A call whose ``run`` takes a ``DeliveryAttempt``. An exception is its outcome only in the last attempt."""

    def replay(self, production: Production) -> Outcome:
        broker = production.broker
        assert broker is not None  # only a request can do without
        messages = broker.take() or [Message(str(uuid.UUID(bytes=urandom(16), version=4)))]
        for number in range(MAX_ATTEMPTS):
            message, *waiting = messages
            attempt = DeliveryAttempt(message, broker, waiting)
            try:
                self._attempt(attempt)
            except Exception as error:
                if isinstance(error, NotExamined) or not (waiting or attempt.retries):
                    raise
            messages = waiting + attempt.retries
            if not messages:
                return RETURNS
            broker.wait_for_retry(messages, is_delayed=messages[0].is_delayed or number >= MAX_IMMEDIATE_RETRIES)
        return _POSTPONED
