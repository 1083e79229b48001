"""The adapter for RQ. A job is an ordinary function, and known as a task only if a queue or a worker performs it."""

import contextlib
import functools
import importlib
import inspect
from collections.abc import Mapping, Sequence
from types import SimpleNamespace
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import Library
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.tasks.base import NO_UNIQUENESS, TaskCall, recording_method
from fencepost.web.adapters.tasks.queues import DeliveryAttempt, Outbox, QueuedCall
from fencepost.web.data.units import Delivery, Record, Retry, UnitKind

MODULES = ("rq.job",)


def hook(record: Record, module: Any) -> contextlib.AbstractContextManager[None]:
    Library("RQ", "rq").require(module.Job, "save_meta")  # a replay patches it
    return recording_method(module.Job, "perform", _describe, record)


def call_of(name: str, args: Sequence[object], kwargs: Mapping[str, object], **attributes: object) -> TaskCall:
    """Return the unit for an enqueued job.

    The job is a stand-in with the attributes of ``state_of``, since a real one needs a connection.
    """
    function = importlib.import_module("rq.utils").import_attribute(name)

    def perform() -> object:
        result = function(*args, **kwargs)
        return run_in_new_loop(result) if inspect.iscoroutine(result) else result

    return _call(SimpleNamespace(func_name=name, perform=perform, save_meta=None, data=None, **attributes))


def _state_of(job: Any) -> dict[str, Any]:
    """Return what a job takes from one attempt to the next. Older releases lack some of it."""
    names = ("meta", "number_of_retries", "retries_left", "retry_intervals")
    return {name: getattr(job, name) for name in names if hasattr(job, name)}


def _describe(job: Any) -> TaskCall | None:
    try:
        return _call(job)
    except importlib.import_module("rq.exceptions").DeserializationError:  # the job is about to fail for that
        return None


def _call(job: Any) -> TaskCall:
    if job.retries_left:
        retry = Retry.AFTER_KILL
        rule = "RQ runs a job with Retry again if its worker is killed"
    else:  # it may still catch an exception, and return a `Retry`
        retry = Retry.AFTER_EXCEPTION
        rule = "RQ does not run a job without Retry again"
    delivery = Delivery(overlap_rule=NO_UNIQUENESS.format(queue="RQ"), retry=retry, retry_rule=rule)
    return QueuedCall(UnitKind.TASK, job.func_name, functools.partial(_deliver, job), delivery)


def _deliver(job: Any, attempt: DeliveryAttempt) -> None:
    """Perform a job, and retry it as a worker would.

    This follows ``Worker.handle_job_failure`` and ``handle_job_retry``, which cannot run without Redis.
    """
    if changes := attempt.changes:
        vars(job).update(changes)
        job.data = job.data  # the setter drops the arguments, which an earlier attempt may have changed
    try:
        with _redelivering(job, attempt):
            result = job.perform()
    except Exception:
        if job.retries_left:
            job.retries_left -= 1
            attempt.retry(is_delayed=any(job.retry_intervals or ()), **_state_of(job))
        raise
    if isinstance(result, importlib.import_module("rq.job").Retry) and hasattr(job, "number_of_retries"):
        job.number_of_retries = (job.number_of_retries or 0) + 1
        if job.number_of_retries <= result.max:
            attempt.retry(is_delayed=any(result.intervals), **_state_of(job))


def _redelivering(job: Any, attempt: DeliveryAttempt) -> contextlib.AbstractContextManager[None]:
    """Return a context in which a kill costs a retry, and keeps only the ``meta`` that the job has saved."""
    if not job.retries_left:
        return contextlib.nullcontext()
    save_meta = job.save_meta
    redeliver = functools.partial(attempt.redeliver_if_killed, retries_left=job.retries_left - 1)

    def save_and_keep() -> None:
        save_meta()
        redeliver(meta=job.meta)

    redeliver()
    return patched(job, "save_meta", save_and_keep)


def _stub(outbox: Outbox, module: Any) -> None:
    def enqueue_job(_queue: object, job: Any, *_: object, **__: object) -> Any:
        load = functools.partial(call_of, job.func_name, job.args, job.kwargs, **_state_of(job))
        outbox.enqueue(job.func_name, job.args, job.kwargs, load=None if job.instance else load)
        return job

    def schedule_job(_queue: object, job: Any, *_: object, **__: object) -> Any:
        outbox.enqueue(job.func_name, job.args, job.kwargs)
        return job

    outbox.patch(module, module.Queue, "enqueue_job", enqueue_job)
    outbox.patch(module, module.Queue, "schedule_job", schedule_job)


STUBS = {"rq.queue": _stub}
