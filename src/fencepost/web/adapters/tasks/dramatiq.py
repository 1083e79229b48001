"""The adapter for Dramatiq. A worker calls an actor just as a test does."""

import contextlib
import functools
import importlib
import inspect
from collections.abc import Iterator, Mapping, Sequence
from contextvars import ContextVar, copy_context
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import Library
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.tasks.base import NO_UNIQUENESS, TaskCall, recording_method
from fencepost.web.adapters.tasks.queues import DeliveryAttempt, Outbox, QueuedCall
from fencepost.web.data.units import Delivery, Record, Retry, UnitKind

MODULES = ("dramatiq.actor",)

_DELIVERY = Delivery(
    overlap_rule=NO_UNIQUENESS.format(queue="Dramatiq"),
    retry=Retry.AFTER_KILL,
    retry_rule="Dramatiq delivers a message again if its worker is killed",
)

_in_worker: ContextVar[Any] = ContextVar("in_worker", default=None)
"""The message that this thread of a test's worker has taken last. Its options override those of the actor."""


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    library = Library("Dramatiq", "dramatiq")
    brokers = library.module("dramatiq.broker").Broker
    library.require(brokers, "enqueue")  # a replay patches it
    emit_before = brokers.emit_before

    @functools.wraps(emit_before)
    def noting_message(broker: Any, signal: str, *arguments: Any, **options: Any) -> None:
        if signal == "process_message" and arguments:
            _in_worker.set(arguments[0])
        emit_before(broker, signal, *arguments, **options)

    with patched(brokers, "emit_before", noting_message), recording_method(module.Actor, "__call__", _describe, record):
        yield


def call_of(fields: Mapping[str, object]) -> TaskCall:
    """Return the unit for the message with these fields."""
    return _call(importlib.import_module("dramatiq").get_broker().get_actor(fields["actor_name"]), fields)


def _describe(actor: Any, /, *args: object, **kwargs: object) -> TaskCall:
    fields: dict[str, object] = {"args": args, "kwargs": kwargs}
    message = _in_worker.get()
    if getattr(message, "actor_name", None) == actor.actor_name:
        fields |= {"message_id": message.message_id, "options": message.options}
    return _call(actor, fields)


def _call(actor: Any, fields: Mapping[str, object]) -> TaskCall:
    return QueuedCall(UnitKind.TASK, actor.actor_name, functools.partial(_deliver, actor, fields), _DELIVERY)


def _deliver(actor: Any, recorded: Mapping[str, object], attempt: DeliveryAttempt) -> None:
    """Run an actor as a worker would.

    Only two kinds of middleware take part. Others, such as ``TimeLimit``, may need a thread or a server.
    """
    dramatiq = importlib.import_module("dramatiq")
    fields = {
        "queue_name": actor.queue_name,
        "actor_name": actor.actor_name,
        "message_id": attempt.message.id,
        "options": {},
        **recorded,
        **attempt.changes,
    }
    message = dramatiq.MessageProxy(dramatiq.Message(**fields))
    broker = actor.broker

    def enqueue(retry: Any, *, delay: int | None = None) -> None:
        attempt.retry(is_delayed=bool(delay), args=retry.args, kwargs=retry.kwargs, options=retry.options)

    attempt.redeliver_if_killed()
    for middleware in _middleware_of(broker, dramatiq.middleware.CurrentMessage):
        middleware.before_process_message(broker, message)
    try:
        _run(actor, message.args, message.kwargs)
    except dramatiq.middleware.SkipMessage:
        raise
    except Exception as error:
        for middleware in _middleware_of(broker, dramatiq.middleware.Retries):
            with patched(broker, "enqueue", enqueue), contextlib.suppress(Exception):  # a worker only logs it
                middleware.after_process_message(broker, message, exception=error)
        raise


def _middleware_of(broker: Any, kind: type) -> list[Any]:
    return [each for each in broker.middleware if isinstance(each, kind)]


def _run(actor: Any, args: Sequence[object], kwargs: Mapping[str, object]) -> None:
    # The wrapper of a coroutine function needs the thread of an event loop, which a fork does not have.
    wrapped = getattr(actor.fn, "__wrapped__", None)
    function = wrapped if wrapped and inspect.iscoroutinefunction(wrapped) else actor.fn
    result = function(*args, **kwargs)
    if inspect.iscoroutine(result):
        run_in_new_loop(result, copy_context())


def _stub(outbox: Outbox, module: Any) -> None:
    def send_with_options(actor: Any, *, delay: Any = None, **options: Any) -> Any:
        message = actor.message_with_options(**options)
        load = None if delay else functools.partial(call_of, message.asdict())
        outbox.enqueue(actor.actor_name, message.args, message.kwargs, load=load)
        return message

    outbox.patch(module, module.Actor, "send_with_options", send_with_options)


STUBS = {"dramatiq.actor": _stub}
