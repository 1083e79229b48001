"""Celery. A test calls a task, or runs it eagerly, which goes through ``Task.apply``."""

import contextlib
import functools
import importlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NoReturn

from fencepost.base.patching import patched
from fencepost.web.units import Delivery, Record, Retry, UnitKind
from fencepost.web.workers.base import NO_UNIQUENESS, Call, recording_method

MODULES = ("celery.app.task",)

_UNIQUE_PACKAGES = ("celery_once", "celery_singleton")


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    apply = module.Task.apply
    bind = module.Task.bind.__func__
    hooked: set[type] = set()

    @functools.wraps(apply)
    def recording_apply(task: Any, args: Any = None, kwargs: Any = None, *others: Any, **options: Any) -> Any:
        if str(task.name).startswith("celery."):  # the parts of a workflow are tasks by themselves
            return apply(task, args, kwargs, *others, **options)
        call = call_of(task, args or (), kwargs or {})
        with record(call):
            result = apply(task, args, kwargs, *others, **options)
            if result.successful():
                call.note_return()
        return result

    def hook_calls(task_class: type) -> None:
        """A base class may take a lock in its own ``__call__``, and a checkpoint must come before that."""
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


def call_of(task: Any, args: Sequence[object], kwargs: Mapping[str, object]) -> Call:
    run = functools.partial(_deliver, task, args, kwargs)
    return Call(UnitKind.TASK, task.name, run, _delivery_of(task), _is_retry)


def registered(app: Any, name: str | None) -> Any:
    """Return the task of that name, if any. ``app.tasks`` would finalize the application, which a test could notice."""
    return app._tasks.get(name)  # noqa: SLF001 - see above


def _describe(task: Any, /, *args: object, **kwargs: object) -> Call | None:
    """A class that is not registered cannot be sent to a worker. A mixin may also serve other classes."""
    is_task = isinstance(task, importlib.import_module("celery.app.task").Task)
    return call_of(task, args, kwargs) if is_task and registered(task.app, task.name) else None


def _delivery_of(task: Any) -> Delivery:
    packages = [base.__module__.partition(".")[0] for base in type(task).__mro__]
    unique = next((package for package in packages if package in _UNIQUE_PACKAGES), None)
    if task.acks_late:
        retry, rule = Retry.AFTER_KILL, "with acks_late, Celery delivers a task again if its worker is killed"
    else:
        retry, rule = Retry.AFTER_EXCEPTION, "without acks_late, Celery does not deliver a task again"
    return Delivery(
        may_overlap=unique is None,
        overlap_rule=f"{unique} keeps a task unique" if unique else NO_UNIQUENESS.format(queue="Celery"),
        retry=retry,
        retry_rule=rule,
    )


def _deliver(task: Any, args: Sequence[object], kwargs: Mapping[str, object]) -> None:
    """Run it with its signals and handlers, which may release a lock. Raise the exception with which it ends."""
    errors: list[BaseException] = []

    def note_failure(sender: Any, exception: BaseException, traceback: Any, **_: object) -> None:
        if sender.name == task.name:
            errors.append(exception.with_traceback(traceback))

    signal = importlib.import_module("celery.signals").task_failure
    signal.connect(note_failure)
    try:
        with patched(importlib.import_module("celery.app.task").Task, "retry", _retry):
            result = task.apply(args, kwargs, throw=False)
    finally:
        signal.disconnect(note_failure)
    if errors:
        raise errors[-1]
    if _is_retry(result.result):
        raise result.result


def _retry(
    task: Any, *_: object, exc: Exception | None = None, max_retries: int | None = None, **__: object
) -> NoReturn:
    """The real method would run an eager task again by itself, and without giving the other replay a turn."""
    exceptions = importlib.import_module("celery.exceptions")
    if (task.max_retries if max_retries is None else max_retries) == 0:
        raise exc or exceptions.MaxRetriesExceededError()
    raise exceptions.Retry(exc=exc)


def _is_retry(error: object) -> bool:
    return isinstance(error, importlib.import_module("celery.exceptions").Retry)
