"""Reports background tasks instead of running or publishing them.

Tests often run tasks at once, within the request. In production, a worker does that later and in its own transaction.
Each report says how to run the task, for ``scenarios/early_starts.py``.
"""

import contextlib
import functools
import importlib
import pickle
import uuid
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NoReturn

from fencepost.web.adapters.tasks import celery, django_tasks, dramatiq, huey, rq
from fencepost.web.data.units import Unit
from fencepost.web.replay.effects.reporter import EffectReporter, patch_unless_mocked
from fencepost.web.replay.messages import EffectKind, QueuedTask

_DATABASE_BACKENDS = ("django_tasks_db", "django_tasks.backends.database")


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


def stub(reporter: EffectReporter) -> None:
    reporter.link.on_import("celery.app.task", functools.partial(_stub_celery_tasks, reporter))
    reporter.link.on_import("celery.app.base", functools.partial(_stub_celery_apps, reporter))
    reporter.link.on_import("celery.canvas", functools.partial(_stub_celery_workflows, reporter))
    reporter.link.on_import("rq.queue", functools.partial(_stub_rq, reporter))
    reporter.link.on_import("dramatiq.actor", functools.partial(_stub_dramatiq, reporter))
    reporter.link.on_import("huey.api", functools.partial(_stub_huey, reporter))
    for package in ("django.tasks", "django_tasks"):
        reporter.link.on_import(f"{package}.signals", functools.partial(_watch_django_tasks, reporter))
        reporter.link.on_import(f"{package}.backends.immediate", functools.partial(_stub_immediate_backend, package))


def celery_task(task: Any, args: Any = None, kwargs: Any = None, *_: object, **options: object) -> QueuedTask | None:
    """Return the task for a call of ``apply_async``, or None if no worker may start it at once."""
    if options.get("countdown") or options.get("eta"):
        return None
    request = {"id": options.get("task_id"), "headers": options.get("headers")}
    return _queued(task.name, celery.call_of, task, tuple(args or ()), dict(kwargs or {}), **request)


def _queued(name: str, load: Callable[..., Unit], *arguments: object, **options: object) -> QueuedTask | None:
    with contextlib.suppress(Exception):  # then no real queue would take its arguments, either
        return QueuedTask(name, pickle.dumps(functools.partial(load, *arguments, **options)))
    return None


def _enqueue(
    reporter: EffectReporter,
    name: str,
    args: Iterable[object] | None = None,
    kwargs: Mapping[str, object] | None = None,
    *_: object,
    task_id: str | None = None,
    queued: QueuedTask | None = None,
    **__: object,
) -> PendingResult:
    """Report a task. Except for ``queued``, the parameters after ``name`` are those of Celery."""
    reporter.report(EffectKind.TASK, name, {"*": tuple(args or ()), **(kwargs or {})}, task=queued)
    return PendingResult(reporter, name, task_id)


def _enqueue_celery(
    reporter: EffectReporter, name: str, task: Any, arguments: tuple[Any, ...], options: dict[str, Any]
) -> PendingResult:
    """Report a task of Celery, with a fixed id.

    The request may store the id of the result, by which the task then finds its row.
    """
    options["task_id"] = options.get("task_id") or str(uuid.uuid4())
    queued = celery_task(task, *arguments, **options) if task else None
    return _enqueue(reporter, name, *arguments, queued=queued, **options)


def _stub_celery_tasks(reporter: EffectReporter, module: Any) -> None:
    def apply_async(task: Any, *arguments: Any, **options: Any) -> PendingResult:
        return _enqueue_celery(reporter, task.name, task, arguments, options)

    patch_unless_mocked(module, module.Task, "apply_async", apply_async)


def _stub_celery_apps(reporter: EffectReporter, module: Any) -> None:
    def send_task(app: Any, name: str, *arguments: Any, **options: Any) -> PendingResult:
        return _enqueue_celery(reporter, name, celery.registered(app, name), arguments, options)

    patch_unless_mocked(module, module.Celery, "send_task", send_task)


def _stub_celery_workflows(reporter: EffectReporter, canvas: Any) -> None:
    def apply_async(workflow: Any, *_: object, **__: object) -> PendingResult:
        return _enqueue(reporter, workflow.task)

    for workflow in (canvas._chain, canvas.group, canvas.chord):  # noqa: SLF001 - `a | b` makes a `_chain`
        patch_unless_mocked(canvas, workflow, "apply_async", apply_async)


def _stub_rq(reporter: EffectReporter, module: Any) -> None:
    def enqueue_job(_queue: object, job: Any, *_: object, **__: object) -> Any:
        queued = _queued(job.func_name, rq.call_of, job.func_name, job.args, job.kwargs, **rq.state_of(job))
        _enqueue(reporter, job.func_name, job.args, job.kwargs, queued=None if job.instance else queued)
        return job

    def schedule_job(_queue: object, job: Any, *_: object, **__: object) -> Any:
        _enqueue(reporter, job.func_name, job.args, job.kwargs)
        return job

    patch_unless_mocked(module, module.Queue, "enqueue_job", enqueue_job)
    patch_unless_mocked(module, module.Queue, "schedule_job", schedule_job)


def _stub_dramatiq(reporter: EffectReporter, module: Any) -> None:
    def send_with_options(actor: Any, *, delay: Any = None, **options: Any) -> Any:
        message = actor.message_with_options(**options)
        queued = _queued(actor.actor_name, dramatiq.call_of, message.asdict())
        _enqueue(reporter, actor.actor_name, message.args, message.kwargs, queued=None if delay else queued)
        return message

    patch_unless_mocked(module, module.Actor, "send_with_options", send_with_options)


def _stub_huey(reporter: EffectReporter, module: Any) -> None:
    def enqueue(queue: Any, task: Any) -> PendingResult:
        if not isinstance(task, module.Task):  # a group of them
            return _enqueue(reporter, type(task).__name__)
        queued = None if task.eta else _queued(task.name, huey.call_of, queue.name, queue.serialize_task(task))
        return _enqueue(reporter, task.name, task.args, task.kwargs, task_id=task.id, queued=queued)

    patch_unless_mocked(module, module.Huey, "enqueue", enqueue)


def _watch_django_tasks(reporter: EffectReporter, signals: Any) -> None:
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
            _enqueue(
                reporter, *call, queued=None if needs_worker else _queued(task.module_path, django_tasks.call_of, *call)
            )

    signals.task_enqueued.connect(report, weak=False)


def _stub_immediate_backend(package: str, module: Any) -> None:
    def enqueue(backend: Any, *arguments: Any, **options: Any) -> Any:
        dummy = importlib.import_module(f"{package}.backends.dummy").DummyBackend(backend.alias, {})
        vars(dummy).update(vars(backend))
        return dummy.enqueue(*arguments, **options)

    patch_unless_mocked(module, module.ImmediateBackend, "enqueue", enqueue)
