"""The adapter for ``django.tasks`` and its backport. The immediate backend and the tests go through ``Task.call``."""

import contextlib
import functools
import importlib
from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.web.adapters.tasks.base import NO_UNIQUENESS, Call, recording_method
from fencepost.web.data.units import Delivery, Record, Retry, UnitKind

MODULES = ("django.tasks.base", "django_tasks.base")

_DELIVERY = Delivery(
    overlap_rule=NO_UNIQUENESS.format(queue="django.tasks"),
    retry=Retry.NEVER,
    retry_rule="django.tasks does not run a task again",
)


def hook(record: Record, module: Any) -> contextlib.AbstractContextManager[None]:
    return recording_method(module.Task, "call", _describe, record)


def call_of(path: str, args: Sequence[object], kwargs: Mapping[str, object]) -> Call:
    return _describe(importlib.import_module("django.utils.module_loading").import_string(path), *args, **kwargs)


def _describe(task: Any, /, *args: object, **kwargs: object) -> Call:
    return Call(UnitKind.TASK, task.module_path, functools.partial(task.call, *args, **kwargs), _DELIVERY)
