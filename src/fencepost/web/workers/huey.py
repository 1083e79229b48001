"""Huey. A test runs a task in immediate mode, or with ``call_local``."""

import contextlib
import functools
import importlib
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.heap import instances_of
from fencepost.base.patching import patched
from fencepost.web.units import Delivery, Record, Retry, UnitKind
from fencepost.web.workers.base import NO_UNIQUENESS, Call, recording, recording_method

MODULES = ("huey.api",)

_DELIVERY = Delivery(
    overlap_rule=NO_UNIQUENESS.format(queue="Huey"),
    retry=Retry.AFTER_EXCEPTION,
    retry_rule="Huey removes a task from its queue before it runs it",
)


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    execute = module.Huey.execute

    @functools.wraps(execute)
    def recording_execute(huey: Any, task: Any, *arguments: Any, **options: Any) -> Any:
        """Only the method of the task shows its exception, and whether it runs at all."""
        call = _call(task.name, task.execute, task.retries)
        with patched(task, "execute", recording(task.execute, lambda: call, record)):
            return execute(huey, task, *arguments, **options)

    with (
        patched(module.Huey, "execute", recording_execute),
        recording_method(module.TaskWrapper, "call_local", _describe, record),
    ):
        yield


def call_of(queue: str, message: bytes) -> Call:
    hueys = instances_of(importlib.import_module("huey.api").Huey)
    task = next(huey for huey in hueys if huey.name == queue).deserialize_task(message)
    return _call(task.name, task.execute, task.retries)


def _describe(wrapper: Any, /, *args: object, **kwargs: object) -> Call:
    task_class = wrapper.task_class
    return _call(task_class.__name__, functools.partial(wrapper.func, *args, **kwargs), task_class.default_retries)


def _call(name: str, run: Callable[[], object], retries: int) -> Call:
    def is_retried(error: Exception) -> bool:
        return bool(retries) or isinstance(error, importlib.import_module("huey.exceptions").RetryTask)

    return Call(UnitKind.TASK, name, run, _DELIVERY, is_retried)
