"""The adapter for Celery. A test calls a task, or runs it eagerly, which goes through ``Task.apply``."""

import contextlib
import functools
import importlib
import inspect
import socket
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import Library
from fencepost.web.adapters.tasks.base import NO_UNIQUENESS, TaskCall, recording_method
from fencepost.web.adapters.tasks.queues import DeliveryAttempt, Outbox, QueuedCall
from fencepost.web.data.units import Delivery, Record, Retry, UnitKind

MODULES = ("celery.app.task",)

_UNIQUE_PACKAGES = ("celery_once", "celery_singleton")
_FIRST_DELIVERY = {"is_eager": True, "exchange": None, "routing_key": None, "priority": None, "redelivered": False}
_REDELIVERY = _FIRST_DELIVERY | {"redelivered": True}


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    Library("Celery", "celery").require(module.Task, "retry", "push_request")  # a replay patches these
    apply = module.Task.apply
    bind = module.Task.bind.__func__
    hooked: set[type] = set()

    @functools.wraps(apply)
    def recording_apply(task: Any, args: Any = None, kwargs: Any = None, *others: Any, **options: Any) -> Any:
        if str(task.name).startswith("celery."):  # the parts of a workflow are tasks by themselves
            return apply(task, args, kwargs, *others, **options)
        call = call_of(task, args or (), kwargs or {}, retries=options.get("retries"), headers=options.get("headers"))
        with record(call):
            result = apply(task, args, kwargs, *others, **options)
            if result.successful():
                call.note_return(None)
        return result

    def hook_calls(task_class: type) -> None:
        """Record each ``__call__`` of a class and its bases. One may take a lock, which a checkpoint must precede."""
        for owner in task_class.__mro__:
            if "__call__" in vars(owner) and owner not in hooked:
                hooked.add(owner)
                stack.enter_context(recording_method(owner, "__call__", _describe, record))

    def hooking_bind(task_class: type, app: Any) -> Any:
        hook_calls(task_class)
        return bind(task_class, app)

    with contextlib.ExitStack() as stack:
        classes = [module.Task]
        for task_class in classes:
            classes += task_class.__subclasses__()
            hook_calls(task_class)
        stack.enter_context(patched(module.Task, "apply", recording_apply))
        stack.enter_context(patched(module.Task, "bind", classmethod(hooking_bind)))
        yield


def call_of(task: Any, args: Sequence[object], kwargs: Mapping[str, object], **request: object) -> TaskCall:
    """Return the unit for one delivery of a task.

    ``request`` has attributes of ``task.request``. Those that are None get their defaults.
    """
    given = {name: value for name, value in request.items() if value is not None}
    run = functools.partial(_deliver, task, {"args": args, "kwargs": kwargs, **given})
    return QueuedCall(UnitKind.TASK, task.name, run, _delivery_of(task))


def registered(app: Any, name: str | None) -> Any:
    """Return the task of that name, if any. ``app.tasks`` would finalize the application, which a test could notice."""
    return app._tasks.get(name)  # noqa: SLF001 - see above


def _describe(task: Any, /, *args: object, **kwargs: object) -> TaskCall | None:
    """Return the unit for a direct call of a registered task, or else None.

    A class that is not registered cannot be sent to a worker. A mixin may also serve other classes.
    """
    is_task = isinstance(task, importlib.import_module("celery.app.task").Task)
    return call_of(task, args, kwargs) if is_task and registered(task.app, task.name) else None


def _delivery_of(task: Any) -> Delivery:
    packages = [base.__module__.partition(".")[0] for base in type(task).__mro__]
    unique = next((package for package in packages if package in _UNIQUE_PACKAGES), None)
    if task.acks_late and task.reject_on_worker_lost:
        retry = Retry.AFTER_KILL
        rule = "with acks_late, Celery delivers a task again if its worker is killed"
    elif task.acks_late:  # if only a child of the pool is killed, its parent acknowledges the task
        retry = Retry.AFTER_KILL
        rule = "with acks_late, Celery delivers a task again if its whole worker is killed"
    elif _is_retried_if_lost(task, retries=0):
        retry = Retry.AFTER_KILL
        rule = "with retry_on_worker_lost, Celery retries a task if its pool process is killed"
    else:
        retry = Retry.AFTER_EXCEPTION
        rule = "without acks_late, Celery does not deliver a task again"
    return Delivery(
        may_overlap=unique is None,
        overlap_rule=f"{unique} keeps a task unique" if unique else NO_UNIQUENESS.format(queue="Celery"),
        retry=retry,
        retry_rule=rule,
    )


def _is_retried_if_lost(task: Any, retries: int) -> bool:
    """Return whether Celery retries a task whose pool process is killed.

    This follows ``Request.on_failure``. An older release accepts the option, but ignores it.
    """
    is_supported = hasattr(importlib.import_module("celery.app.task").Task, "retry_on_worker_lost")
    has_retries = task.max_retries is None or retries < task.max_retries
    return bool(is_supported and task.retry_on_worker_lost and has_retries)


def _deliver(task: Any, recorded: Mapping[str, object], attempt: DeliveryAttempt) -> None:
    """Run a task with its signals and handlers, which may release a lock. Raise the exception with which it fails."""
    request = {
        "id": attempt.message.id,
        "root_id": recorded.get("id", attempt.message.id),
        "task": task.name,
        "hostname": socket.gethostname(),
        "is_eager": True,
        "retries": 0,
        "delivery_info": _FIRST_DELIVERY,
        **recorded,
        **attempt.changes,
    }
    if task.acks_late:
        attempt.redeliver_if_killed(delivery_info=_REDELIVERY)
    elif _is_retried_if_lost(task, request["retries"]):
        attempt.redeliver_if_killed(retries=request["retries"] + 1)

    # Not `task.apply`, which would run a retry by itself, and without giving the other replay a turn.
    trace = importlib.import_module("celery.app.trace").build_tracer(task.name, task, eager=True, app=task.app)
    with _sending_retries(task, attempt), _keeping_request(task):
        ending = trace(request["id"], request["args"], request["kwargs"], request).info
    match ending and ending.state:
        case "FAILURE":
            raise ending.retval
        case "REJECTED" if ending.retval.requeue and task.acks_late:  # otherwise it has been acknowledged already
            attempt.retry(is_delayed=False, delivery_info=_REDELIVERY)
        case "RETRY" if not inspect.ismethod(task.retry):  # the test has mocked it
            attempt.retry(is_delayed=True, retries=request["retries"] + 1)


def _sending_retries(task: Any, attempt: DeliveryAttempt) -> patched:
    """Return a context in which ``task.retry`` works as in a worker, and sends its message to the attempt."""
    retry = task.retry
    signatures = importlib.import_module("celery.canvas").Signature

    def send(signature: Any) -> None:
        options = signature.options
        attempt.retry(
            is_delayed=bool(options.get("countdown") or options.get("eta")),
            args=signature.args,
            kwargs=signature.kwargs,
            retries=options["retries"],
            headers=options.get("headers"),
            delivery_info=_FIRST_DELIVERY,
        )

    def retry_in_worker(*arguments: object, **options: object) -> object:
        with patched(task.request, "is_eager", value=False), patched(signatures, "apply_async", send):
            return retry(*arguments, **options)

    return patched(task, "retry", retry_in_worker)


def _keeping_request(task: Any) -> patched:
    """Return a context in which a new request of the task inherits the fields of the current one.

    In older releases, an override of ``__call__`` hides the request unless it runs in a worker.
    """
    push = task.push_request
    return patched(task, "push_request", lambda *arguments, **fields: push(*arguments, **vars(task.request) | fields))


def loader(
    task: Any, /, args: Any = None, kwargs: Any = None, *_: object, **options: Any
) -> Callable[[], TaskCall] | None:
    """Return the ``load`` of an ``Outbox`` for a call of ``apply_async``."""
    if task is None or options.get("countdown") or options.get("eta"):
        return None
    request = {"id": options.get("task_id"), "headers": options.get("headers")}
    return functools.partial(call_of, task, tuple(args or ()), dict(kwargs or {}), **request)


def _enqueue(
    outbox: Outbox, name: str, task: Any, /, args: Any = None, kwargs: Any = None, *_: object, **options: Any
) -> object:
    """Report a task with a fixed id. The request may store that id, by which the task then finds its row."""
    options["task_id"] = options.get("task_id") or str(uuid.uuid4())
    return outbox.enqueue(name, args, kwargs, task_id=options["task_id"], load=loader(task, args, kwargs, **options))


def _stub_tasks(outbox: Outbox, module: Any) -> None:
    def apply_async(task: Any, *arguments: Any, **options: Any) -> object:
        return _enqueue(outbox, task.name, task, *arguments, **options)

    outbox.patch(module, module.Task, "apply_async", apply_async)


def _stub_apps(outbox: Outbox, module: Any) -> None:
    def send_task(app: Any, name: str, *arguments: Any, **options: Any) -> object:
        return _enqueue(outbox, name, registered(app, name), *arguments, **options)

    outbox.patch(module, module.Celery, "send_task", send_task)


def _stub_workflows(outbox: Outbox, canvas: Any) -> None:
    def apply_async(workflow: Any, *_: object, **__: object) -> object:
        return outbox.enqueue(workflow.task)

    for workflow in (canvas._chain, canvas.group, canvas.chord):  # noqa: SLF001 - `a | b` makes a `_chain`
        outbox.patch(canvas, workflow, "apply_async", apply_async)


STUBS = {"celery.app.task": _stub_tasks, "celery.app.base": _stub_apps, "celery.canvas": _stub_workflows}
