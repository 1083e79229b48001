"""The adapter for ``django.tasks`` and its backport. The immediate backend and the tests go through ``Task.call``."""

import contextlib
import functools
import importlib
from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.web.adapters.tasks.base import NO_UNIQUENESS, TaskCall, recording_method
from fencepost.web.adapters.tasks.queues import Outbox
from fencepost.web.data.units import Delivery, Record, Retry, UnitKind

MODULES = ("django.tasks.base", "django_tasks.base")

_DATABASE_BACKENDS = ("django_tasks_db", "django_tasks.backends.database")
_DELIVERY = Delivery(
    overlap_rule=NO_UNIQUENESS.format(queue="django.tasks"),
    retry=Retry.NEVER,
    retry_rule="django.tasks does not run a task again",
)


def hook(record: Record, module: Any) -> contextlib.AbstractContextManager[None]:
    return recording_method(module.Task, "call", _describe, record)


def call_of(path: str, args: Sequence[object], kwargs: Mapping[str, object]) -> TaskCall:
    return _describe(importlib.import_module("django.utils.module_loading").import_string(path), *args, **kwargs)


def _describe(task: Any, /, *args: object, **kwargs: object) -> TaskCall:
    return TaskCall(UnitKind.TASK, task.module_path, functools.partial(task.call, *args, **kwargs), _DELIVERY)


def _watch(outbox: Outbox, signals: Any) -> None:
    """Report the tasks that Django's dummy backend gets.

    Of the real backends, one writes to the database, and the others use a queue that has its own stub.
    """

    def report(sender: type, task_result: Any, **_: object) -> None:
        is_installed = importlib.import_module("django.apps").apps.is_installed
        is_database_in_production = any(map(is_installed, _DATABASE_BACKENDS))
        if sender.__name__ == "DummyBackend" and not is_database_in_production:
            task = task_result.task
            call = (task.module_path, task_result.args, task_result.kwargs)
            needs_worker = task.run_after or getattr(task, "takes_context", False)
            outbox.enqueue(*call, load=None if needs_worker else functools.partial(call_of, *call))

    signals.task_enqueued.connect(report, weak=False)


def _stub_immediate_backend(outbox: Outbox, module: Any) -> None:
    def enqueue(backend: Any, *arguments: Any, **options: Any) -> Any:
        dummy = importlib.import_module(f"{module.__package__}.dummy").DummyBackend(backend.alias, {})
        vars(dummy).update(vars(backend))
        return dummy.enqueue(*arguments, **options)

    outbox.patch(module, module.ImmediateBackend, "enqueue", enqueue)


STUBS = {
    "django.tasks.signals": _watch,
    "django_tasks.signals": _watch,
    "django.tasks.backends.immediate": _stub_immediate_backend,
    "django_tasks.backends.immediate": _stub_immediate_backend,
}
