"""Reports background tasks instead of running or publishing them.

Tests often run tasks at once, within the request. In production, a worker does that later and in its own transaction.
Each report says how to run the task, for ``scenarios/early_starts.py``.
"""

import contextlib
import functools
import pickle
import uuid
from collections.abc import Callable, Iterable, Mapping
from typing import NoReturn

from fencepost.web.adapters.stacks import request_stack
from fencepost.web.adapters.tasks.queues import Outbox
from fencepost.web.adapters.tasks.registry import QUEUES
from fencepost.web.data.units import Unit
from fencepost.web.replay.effects.reporter import EffectReporter, patch_unless_mocked
from fencepost.web.replay.messages import CacheAccess, CacheChange, CacheEntry, CacheKey, EffectKind, QueuedTask

_FREE = CacheEntry(None)
_HELD = CacheEntry(b"", expires_at=0)
"""A lock that is held. It expires, since Huey's consumer can flush the locks of a dead worker when it starts."""


class PendingResult:
    """Stands for Celery's ``AsyncResult`` and Huey's ``Result``."""

    state = status = "PENDING"

    def __init__(self, reporter: EffectReporter, name: str, task_id: str | None) -> None:
        self.id = self.task_id = task_id or str(uuid.uuid4())
        self._reporter = reporter
        self._name = name

    def __str__(self) -> str:
        return self.id

    def ready(self) -> bool:
        return False

    def __call__(self, *_: object, **__: object) -> NoReturn:
        self._give_up()

    def __getattr__(self, name: str) -> NoReturn:
        if name.startswith("_"):
            raise AttributeError(name)
        self._give_up()

    def _give_up(self) -> NoReturn:
        self._reporter.give_up(f"needs the result of the task {self._name}, which a replay does not run")


class _Outbox:
    """The ``Outbox`` of the adapters."""

    patch = staticmethod(patch_unless_mocked)

    def __init__(self, reporter: EffectReporter) -> None:
        self._reporter = reporter

    def enqueue(
        self,
        name: str,
        args: Iterable[object] | None = None,
        kwargs: Mapping[str, object] | None = None,
        *,
        task_id: str | None = None,
        load: Callable[[], Unit] | None = None,
    ) -> PendingResult:
        arguments = {"*": tuple(args or ()), **(kwargs or {})}
        self._reporter.report(EffectKind.TASK, name, arguments, task=queued_task(name, load))
        return PendingResult(self._reporter, name, task_id)

    def is_locked(self, operation: str, queue: str, name: str) -> bool:
        key = CacheKey(f"({queue})", name)
        access = CacheAccess(operation, key.location, (name,), request_stack(), owner="lock")
        entries: Mapping[CacheKey, CacheEntry] = self._reporter.link.ask(access) or {}
        return entries.get(key, _FREE) != _FREE

    def set_locked(self, queue: str, name: str, *, is_held: bool) -> None:
        self._reporter.link.ask(CacheChange({CacheKey(f"({queue})", name): _HELD if is_held else _FREE}))


def stub(reporter: EffectReporter) -> None:
    outbox: Outbox = _Outbox(reporter)
    for adapter in QUEUES:
        for module, install in adapter.STUBS.items():
            reporter.link.on_import(module, functools.partial(install, outbox))


def queued_task(name: str, load: Callable[[], Unit] | None) -> QueuedTask | None:
    with contextlib.suppress(Exception):  # then no real queue would take its arguments, either
        return QueuedTask(name, pickle.dumps(load)) if load else None
    return None
