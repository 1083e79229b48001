"""The adapter for Huey. A test runs a task in immediate mode, or with ``call_local``."""

import contextlib
import functools
import importlib
import operator
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from fencepost.base.heap import instances_of
from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.base.private import Library
from fencepost.base.signatures import signature_of
from fencepost.web.adapters.tasks.base import NO_UNIQUENESS, TaskCall, recording, recording_method
from fencepost.web.adapters.tasks.queues import DeliveryAttempt, Outbox, QueuedCall
from fencepost.web.data.units import Delivery, Record, Retry, UnitKind

MODULES = ("huey.api",)


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    Library("Huey", "huey").require(module.Task, "execute")  # it is patched for each task
    execute = module.Huey.execute

    @functools.wraps(execute)
    def recording_execute(huey: Any, task: Any, *arguments: Any, **options: Any) -> Any:
        """Record the task's own ``execute``, which alone shows its exception, and whether it runs at all."""
        call = _call_of_task(huey, task)
        with patched(task, "execute", recording(task.execute, lambda: call, record)):
            return execute(huey, task, *arguments, **options)

    with (
        patched(module.Huey, "execute", recording_execute),
        recording_method(module.TaskWrapper, "call_local", _describe, record),
    ):
        yield


def call_of(queue: str, message: bytes) -> TaskCall:
    hueys = instances_of(importlib.import_module("huey.api").Huey)
    huey = next(huey for huey in hueys if huey.name == queue)
    return _call_of_task(huey, huey.deserialize_task(message))


def _call_of_task(huey: Any, task: Any) -> TaskCall:
    return QueuedCall(
        UnitKind.TASK, task.name, functools.partial(_deliver, huey, task, task.execute), _delivery_of(huey)
    )


def _describe(wrapper: Any, /, *args: object, **kwargs: object) -> TaskCall:
    def run(attempt: DeliveryAttempt) -> None:
        task = wrapper.task_class(args, kwargs, id=attempt.message.id)
        if wrapper.context and "task" in signature_of(wrapper.func).bind_partial(*args, **kwargs).arguments:
            _deliver(wrapper.huey, task, lambda: wrapper.func(*args, **kwargs), attempt)  # with the test's own task
        else:
            _deliver(wrapper.huey, task, task.execute, attempt)

    return QueuedCall(UnitKind.TASK, wrapper.task_class.__name__, run, _delivery_of(wrapper.huey))


def _delivery_of(huey: Any) -> Delivery:
    if _has_acks(huey):
        retry = Retry.AFTER_KILL
        rule = "with acks, the storage of Huey delivers a task again if its worker is killed"
    else:
        retry = Retry.AFTER_EXCEPTION
        rule = "Huey removes a task from its queue before it runs it"
    return Delivery(overlap_rule=NO_UNIQUENESS.format(queue="Huey"), retry=retry, retry_rule=rule)


def _has_acks(huey: Any) -> bool:
    """Return whether the storage of production implements ``ack``, and has not turned that off.

    In immediate mode, that storage does not exist, and to create it might open a connection.
    """
    storage_class = huey.storage_class if huey.immediate else type(huey.storage)
    no_ack = getattr(importlib.import_module("huey.storage").BaseStorage, "ack", None)
    if no_ack is None or getattr(storage_class, "ack", no_ack) is no_ack:
        return False
    option = signature_of(storage_class).parameters.get("acks")
    configured = huey.storage_kwargs.get("acks", option is None or option.default)
    return bool(getattr(huey.storage, "acks", configured))


def _deliver(huey: Any, task: Any, execute: Callable[[], object], attempt: DeliveryAttempt) -> None:
    vars(task).update(attempt.changes)
    if _has_acks(huey):
        attempt.redeliver_if_killed()
    try:
        execute()
    except Exception as error:
        if retry := _retry_after(error, task):
            attempt.retry(is_delayed=bool(retry.eta), retries=retry.retries, args=task.args, kwargs=task.kwargs)
        raise


def _retry_after(error: Exception, task: Any) -> Any:
    """Let Huey decide: make a stand-in fail in a queue of our own, and return it if Huey enqueues it again."""

    def fail() -> NoReturn:
        raise error

    api = importlib.import_module("huey.api")
    stand_in = api.Task(id=task.id, retries=task.retries, retry_delay=task.retry_delay)
    patch_permanently(stand_in, "execute", fail)
    enqueued: list[Any] = []
    huey = api.MemoryHuey(__name__, results=False)
    patch_permanently(huey, "enqueue", enqueued.append)
    patch_permanently(huey, "add_schedule", enqueued.append)
    huey.execute(stand_in)
    return stand_in if enqueued else None


def _stub(outbox: Outbox, module: Any) -> None:
    def enqueue(queue: Any, task: Any) -> object:
        if not isinstance(task, module.Task):  # a group of them
            return outbox.enqueue(type(task).__name__)
        load = None if task.eta else functools.partial(call_of, queue.name, queue.serialize_task(task))
        return outbox.enqueue(task.name, task.args, task.kwargs, task_id=task.id, load=load)

    outbox.patch(module, module.Huey, "enqueue", enqueue)
    _share_locks(outbox, module)


def _share_locks(outbox: Outbox, module: Any) -> None:
    """In a test, Huey has its locks in memory, of which each replay has a private copy."""
    key_of = operator.attrgetter("_key")  # the name of a lock is not public

    def acquire(lock: Any) -> bool:
        if outbox.is_locked("acquire", "huey", key_of(lock)):
            raise module.TaskLockedException(f"unable to acquire lock {key_of(lock)}")
        outbox.set_locked("huey", key_of(lock), is_held=True)
        return True

    def release(lock: Any, *_: object) -> None:
        outbox.is_locked("release", "huey", key_of(lock))
        outbox.set_locked("huey", key_of(lock), is_held=False)

    def enter(lock: Any) -> Any:
        acquire(lock)
        return lock

    def is_locked(lock: Any) -> bool:
        return outbox.is_locked("is_locked", "huey", key_of(lock))

    patch_permanently(module.TaskLock, "__enter__", enter)
    patch_permanently(module.TaskLock, "__exit__", release)
    others = {"acquire": acquire, "clear": release, "release": release, "is_locked": is_locked, "locked": is_locked}
    for name, method in others.items():
        patch_permanently(module.TaskLock, name, method, create=True)  # older releases lack it


STUBS = {"huey.api": _stub}
