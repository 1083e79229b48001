"""RQ. A job is an ordinary function, so it is known as a task only if a queue or a worker performs it."""

import contextlib
import functools
import importlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from fencepost.web.units import Delivery, Record, Retry, UnitKind
from fencepost.web.workers.base import NO_UNIQUENESS, Call, recording_method

MODULES = ("rq.job",)


def hook(record: Record, module: Any) -> contextlib.AbstractContextManager[None]:
    return recording_method(module.Job, "perform", _describe, record)


def call_of(name: str, args: Sequence[object], kwargs: Mapping[str, object], retries: int | None) -> Call:
    function = importlib.import_module("rq.utils").import_attribute(name)
    return _call(name, functools.partial(function, *args, **kwargs), retries)


def _describe(job: Any) -> Call | None:
    try:
        return _call(job.func_name, job.perform, job.retries_left)
    except importlib.import_module("rq.exceptions").DeserializationError:  # the job is about to fail for that
        return None


def _call(name: str, run: Callable[[], object], retries: int | None) -> Call:
    if retries:
        retry, rule = Retry.AFTER_KILL, "RQ runs a job with Retry again if its worker is killed"
    else:
        retry, rule = Retry.NEVER, "RQ does not run a job without Retry again"
    delivery = Delivery(overlap_rule=NO_UNIQUENESS.format(queue="RQ"), retry=retry, retry_rule=rule)
    return Call(UnitKind.TASK, name, run, delivery, lambda _error: bool(retries))
