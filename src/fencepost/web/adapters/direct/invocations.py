"""A call that a test makes, and its replay as a part of a request of its own.

The model instances among the arguments are as the test has loaded them. If both actors began with those, the second
one would be stale even in a serial order, and no race would differ from that. So each actor loads them again.
"""

import contextlib
import functools
import inspect
import linecache
import sys
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from contextvars import copy_context
from dataclasses import dataclass, field
from decimal import Decimal
from itertools import islice
from types import FunctionType, MethodType, SimpleNamespace
from typing import Any

from fencepost.base.call_sites import CallSite, CallStack, is_module_under_test
from fencepost.web.adapters.direct.callees import closure_of, dotted_name, is_async, without_adapter
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.orms import django_instances, sqlalchemy_instances
from fencepost.web.adapters.orms.django_instances import DjangoInstances
from fencepost.web.adapters.orms.sqlalchemy_instances import SqlAlchemyInstance
from fencepost.web.adapters.stacks import on_behalf_of
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.units import FunctionName, Production, Words, words_in

MAX_OBJECTS = 1000
"""How many objects are searched for model instances, the nearest ones first. An argument may lead to any other."""

_HOLDERS = ("django.http.request", "django.db.models.manager", "django.views.generic.base")
"""The modules of those classes of Django whose attributes may be model instances."""
_BOUND_VALUES: dict[type, Callable[[Any], Iterable[object]]] = {
    MethodType: lambda method: [method.__self__],
    FunctionType: closure_of,
    functools.partial: lambda partial: [partial.func, partial.args, partial.keywords],
}


@dataclass
class Invocation:
    """A callable with its arguments."""

    callee: Callable[..., Any]
    arguments: Sequence[Any]
    options: Mapping[str, Any]
    function: Callable[..., Any] | None = None
    """The function of the project that it runs, unless it is a class-based view."""
    typed_words: Words = field(default=Words(), init=False)
    _django: DjangoInstances = field(default_factory=DjangoInstances, init=False)
    _sqlalchemy: list[SqlAlchemyInstance] = field(default_factory=list, init=False)
    _has_async_session: bool = field(default=False, init=False)

    @property
    def name(self) -> str:
        assert self.function is not None
        return dotted_name(self.function.__code__, self.function.__globals__)

    @property
    def name_in_stacks(self) -> FunctionName:
        assert self.function is not None
        return FunctionName(self.function.__code__.co_filename, self.function.__code__.co_qualname)

    def note_arguments(self) -> None:
        """Find the model instances and their unsaved changes. This runs in the test, just before the checkpoint."""
        objects = _reachable([without_adapter(self.callee), *self.arguments, *self.options.values()])
        self._django = DjangoInstances(objects)
        self._sqlalchemy = [SqlAlchemyInstance(each) for each in objects if sqlalchemy_instances.is_stored(each)]
        self._has_async_session = any(map(sqlalchemy_instances.needs_event_loop, objects))
        unsaved = [*self._django.unsaved_changes, *(each.unsaved_changes for each in self._sqlalchemy)]
        entered = _reachable([*self.arguments, self.options, *unsaved])
        self.typed_words = words_in(" ".join(str(each) for each in entered if type(each) in (str, int, float, Decimal)))

    def amend(self, amendment: Amendment) -> None:
        self.arguments = [amendment.of_value(each) for each in self.arguments]
        self.options = {name: amendment.of_value(value) for name, value in self.options.items()}

    def replay(self, production: Production, decorate: Callable[[Any], Any] = lambda callee: callee) -> Any:
        """Load the instances, make the call, and commit a session that the function leaves to its caller."""
        callee = decorate(without_adapter(self.callee))
        with on_behalf_of(self._definition()), self._django.callers_transaction(production):
            self._django.load()
            steps = self._steps(callee, production)
            if is_async(callee) or self._has_async_session:
                return run_in_new_loop(django_instances.with_own_thread(steps), copy_context())
            return _run_without_loop(steps)

    async def _steps(self, callee: Callable[..., Any], production: Production) -> Any:
        for instance in self._sqlalchemy:
            await instance.load(production)
        result = callee(*self.arguments, **self.options)
        if inspect.iscoroutine(result):
            result = await result
        await production.commit_injected()
        return result

    def _definition(self) -> CallStack:
        """Return the line of the ``def``, which stands for the caller that production has."""
        if self.function is None:
            return ()
        code = self.function.__code__
        lines = islice(enumerate(linecache.getlines(code.co_filename), 1), code.co_firstlineno - 1, None)
        line = next((number for number, text in lines if f"def {code.co_name}" in text), code.co_firstlineno)
        return (CallSite(code.co_filename, line, code.co_qualname),)


def _run_without_loop(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run a coroutine that never waits. Django refuses to work in a thread with an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a function that is not async waits for an event loop")


def _reachable(roots: Iterable[object]) -> list[object]:
    reached = {id(each): each for each in roots}
    queue = list(reached.values())
    for holder in queue:
        for each in islice(_held_by(holder), max(MAX_OBJECTS - len(queue), 0)):
            if id(each) not in reached:
                reached[id(each)] = each
                queue.append(each)
    return queue


def _held_by(holder: Any) -> Iterable[object]:
    """Return the items or the attributes of an object, without running any of its code."""
    kind = type(holder)
    if issubclass(kind, dict):
        return [*dict.keys(holder), *dict.values(holder)]
    for container in (list, tuple, set, frozenset):
        if issubclass(kind, container):
            return container.__iter__(holder)
    if kind in _BOUND_VALUES:
        return _BOUND_VALUES[kind](holder)
    is_of_orm = django_instances.is_of_orm(holder) or sqlalchemy_instances.is_stored(holder)
    if is_of_orm or issubclass(kind, type) or not any(map(_may_hold_instances, kind.__mro__)):
        return ()
    with contextlib.suppress(TypeError):  # a base class is written in C
        return [object.__getstate__(holder)]  # the slots and the `__dict__`
    return ()


def _may_hold_instances(kind: type) -> bool:
    module = sys.modules.get(kind.__module__)
    return kind is SimpleNamespace or kind.__module__ in _HOLDERS or bool(module and is_module_under_test(module))
