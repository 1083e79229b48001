"""Dramatiq. A worker calls an actor just as a test does."""

import contextlib
import functools
import importlib
import inspect
from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.web.units import Delivery, Record, Retry, UnitKind
from fencepost.web.workers.base import NO_UNIQUENESS, Call, recording_method

MODULES = ("dramatiq.actor",)

_DELIVERY = Delivery(
    overlap_rule=NO_UNIQUENESS.format(queue="Dramatiq"),
    retry=Retry.AFTER_KILL,
    retry_rule="Dramatiq delivers a message again if its worker is killed",
)


def hook(record: Record, module: Any) -> contextlib.AbstractContextManager[None]:
    return recording_method(module.Actor, "__call__", _describe, record)


def call_of(name: str, args: Sequence[object], kwargs: Mapping[str, object]) -> Call:
    return _describe(importlib.import_module("dramatiq").get_broker().get_actor(name), *args, **kwargs)


def _describe(actor: Any, /, *args: object, **kwargs: object) -> Call:
    # The wrapper of a coroutine function needs the thread of an event loop, which a fork does not have.
    wrapped = getattr(actor.fn, "__wrapped__", None)
    function = wrapped if wrapped and inspect.iscoroutinefunction(wrapped) else actor.fn
    run = functools.partial(function, *args, **kwargs)
    return Call(UnitKind.TASK, actor.actor_name, run, _DELIVERY, functools.partial(_is_retried, actor))


def _is_retried(actor: Any, error: Exception) -> bool:
    retries = importlib.import_module("dramatiq.middleware").Retries
    middleware = next((each for each in actor.broker.middleware if isinstance(each, retries)), None)
    if middleware is None or isinstance(error, actor.options.get("throws") or ()):
        return False
    if retry_when := actor.options.get("retry_when", middleware.retry_when):
        return bool(retry_when(0, error))
    return bool(actor.options.get("max_retries", middleware.max_retries) != 0)
