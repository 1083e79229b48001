"""Loads the instances of Django's models again that a test has passed to a function.

An instance stays the same object, with its unsaved changes and whatever else the test has attached to it.
"""

import contextlib
import importlib
import sys
from collections.abc import Awaitable, Iterable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.web.adapters import django_private
from fencepost.web.adapters.django_private import django_module
from fencepost.web.adapters.orms.base import RowGone, rolled_back
from fencepost.web.data.units import Production

# ruff: noqa: SLF001 - `_meta` and `_state` are public


def is_of_orm(value: object) -> bool:
    return _is_a(value, "Model") or _is_a(value, "QuerySet")


def _is_a(value: object, name: str) -> bool:
    return issubclass(type(value), getattr(sys.modules.get("django.db.models"), name, ()))


async def with_own_thread(awaitable: Awaitable[Any]) -> Any:
    """Give ``sync_to_async`` a new thread, as under ASGI. That of the test does not exist in a fork."""
    if "asgiref.sync" not in sys.modules:
        return await awaitable
    django_private.forget_sync_thread()
    async with importlib.import_module("asgiref.sync").ThreadSensitiveContext():
        return await awaitable


class DjangoInstances:
    """The instances and the query sets among some objects. Create it in the test, and call ``load`` in a replay."""

    def __init__(self, objects: Iterable[Any] = ()) -> None:
        objects = list(objects)
        self._instances = [each for each in objects if _is_a(each, "Model")]
        self._query_sets = [each for each in objects if _is_a(each, "QuerySet")]
        self._blocks = django_private.atomic_blocks() if objects else []
        self._unsaved: dict[int, dict[str, object]] = {}
        """The fields that differ from the row, by the id of each instance that is still to be loaded."""
        for instance in self._instances:
            self._note(instance)

    @property
    def unsaved_changes(self) -> list[dict[str, object]]:
        return list(self._unsaved.values())

    def callers_transaction(self, production: Production) -> contextlib.AbstractContextManager[object]:
        """Return a transaction if the test has begun one for this call, as a caller in production then does.

        The block that only isolates the test counts if the call fails without it.
        """
        blocks = [
            each for each in self._blocks if production.needs_transaction or not django_private.isolates_test(each)
        ]
        return django_module("db.transaction").atomic() if blocks else contextlib.nullcontext()

    def load(self) -> None:
        for query_set in self._query_sets:
            django_private.forget_results(query_set)
        for instance in self._instances:
            self.load_once(instance)

    def load_once(self, instance: Any) -> None:
        unsaved = self._unsaved.pop(id(instance), None)
        if unsaved is None:
            return
        before = _values_of(instance)
        if saved := before.keys() - unsaved.keys():
            stored = django_private.stored_values(instance, saved)
            if stored is None:
                raise RowGone(type(instance).__name__)
            names = [each.attname for each in instance._meta.concrete_fields if each.attname in saved]
            fresh = type(instance).from_db(instance._state.db, names, [stored[name] for name in names])
            vars(instance).update({name: value for name, value in _values_of(fresh).items() if name in saved})
        related = {name: each for name, each in django_private.related_instances(instance).items() if each is not None}
        for each in instance._meta.concrete_fields:
            if each.is_relation and vars(instance).get(each.attname) != before.get(each.attname):
                related.pop(each.name, None)
        django_private.replace_related_instances(instance, _LazilyLoaded(self, related))

    def _note(self, instance: Any) -> None:
        if _is_a(instance, "Model") and id(instance) not in self._unsaved:
            self._unsaved[id(instance)] = _unsaved_changes(instance)
            for related in list(django_private.related_instances(instance).values()):
                self._note(related)


class _LazilyLoaded(dict[str, Any]):
    """The related instances of an instance. Each is loaded when it is first used, which may be under a lock."""

    def __init__(self, instances: DjangoInstances, related: dict[str, Any]) -> None:
        super().__init__(related)
        self._instances = instances

    def __getitem__(self, name: str) -> Any:
        related = super().__getitem__(name)
        # In a coroutine, the caller must have loaded it, and it stays as it is.
        with contextlib.suppress(django_module("core.exceptions").SynchronousOnlyOperation):
            self._instances.load_once(related)
        return related

    def __reduce__(self) -> tuple[type, tuple[dict[str, Any]]]:
        return dict, (self.copy(),)


def _values_of(instance: Any) -> dict[str, Any]:
    names = [each.attname for each in instance._meta.concrete_fields]
    return {name: vars(instance)[name] for name in names if name in vars(instance)}


def _unsaved_changes(instance: Any) -> dict[str, object]:
    """Return the fields that differ from the test's database, which is read without the test noticing."""
    values = _values_of(instance)
    if instance._state.adding or instance.pk is None:
        return values
    try:
        with _unnoticed(django_module("db").connections[instance._state.db]):
            stored = django_private.stored_values(instance, values)
    except Exception:  # noqa: BLE001 - as in an async test, whose connection belongs to another thread
        return {}
    if stored is None:
        return values
    fields = {each.attname: each for each in instance._meta.concrete_fields}
    return {name: value for name, value in values.items() if not _is_stored_as(value, stored[name], fields[name])}


@contextlib.contextmanager
def _unnoticed(connection: Any) -> Iterator[None]:
    """Let the ORM use the driver's own cursor, whose queries are neither counted nor recorded."""
    with contextlib.ExitStack() as stack:
        if connection.vendor == "postgresql":
            cursor = stack.enter_context(connection.create_cursor())
            stack.enter_context(rolled_back(connection.connection, cursor))
        stack.enter_context(patched(connection, "cursor", connection.create_cursor))
        yield


def _is_stored_as(value: object, stored: object, field: Any) -> bool:
    try:
        return bool(value == stored or field.to_python(value) == stored)
    except Exception:  # noqa: BLE001 - it may be an expression, or invalid
        return False
