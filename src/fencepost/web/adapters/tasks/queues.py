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
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from posix import urandom  # tests may replace `uuid.uuid4`
from typing import Any, Protocol

from fencepost.web.adapters.tasks.base import RETURNS, TaskCall
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.units import Broker, Ending, Message, Outcome, Production, Reason, Unit

MAX_ATTEMPTS = 25
"""The limit for a task that is retried forever. The highest default is that of Dramatiq, with 21 attempts."""
MAX_IMMEDIATE_RETRIES = 2
"""How many retries count as immediate. Without a limit, a task would spin while the other replay is paused."""

_POSTPONED = Outcome(Ending.REFUSED, "is retried later", reason=Reason.POSTPONED)


class Outbox(Protocol):
    """What the ``STUBS`` of an adapter call in a replay, so that a task is reported, and neither run nor published."""

    def patch(self, module: Any, owner: Any, name: str, method: Callable[..., Any]) -> None:
        """Replace a method of a class in this module, unless the test has mocked it."""

    def enqueue(
        self,
        name: str,
        args: Iterable[object] | None = None,
        kwargs: Mapping[str, object] | None = None,
        *,
        task_id: str | None = None,
        load: Callable[[], Unit] | None = None,
    ) -> object:
        """Report a task, and return a stand-in for its result.

        If a worker may start the task at once, ``load`` makes its call in another fork, so it has to be picklable.
        """

    def is_locked(self, operation: str, queue: str, name: str) -> bool:
        """Take a step that uses a lock of a queue, which all replays share. Return whether the lock is held."""

    def set_locked(self, queue: str, name: str, *, is_held: bool) -> None:
        """Change the lock within the step that ``is_locked`` has begun."""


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


class QueuedCall(TaskCall):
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
