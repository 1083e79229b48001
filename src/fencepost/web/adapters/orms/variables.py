"""Watches which variables of a function hold model instances, so that a fix can name a row to lock."""

import sys
import threading
from collections.abc import Iterator, Mapping
from types import FrameType
from typing import Any, NamedTuple

from fencepost.web.adapters.orms import sqlalchemy_instances
from fencepost.web.adapters.orms.sqlalchemy_sessions import async_session_of
from fencepost.web.data.units import FunctionName

# ruff: noqa: SLF001 - `_meta`, `_state` and `_default_manager` are public


class Variable(NamedTuple):
    """A stored instance, in expressions that are valid within the function."""

    name: str
    table: str
    model: str
    key: str
    """The name of an attribute of its primary key."""
    source: str
    """Django's manager, or SQLAlchemy's session. It is empty if no variable holds that session."""
    is_async: bool = False


Variables = Mapping[int, list[Variable]]
"""The variables just before each line first runs, in the order in which the lines run."""


def watch_variables(function: FunctionName) -> Variables:
    """Return a mapping that fills as the function runs, for the rest of this process."""
    found: dict[int, list[Variable]] = {}

    def on_line(frame: FrameType, event: str, _value: object) -> Any:
        if event == "line" and frame.f_lineno not in found:
            found[frame.f_lineno] = list(_variables(frame))
        return on_line

    def on_call(frame: FrameType, _event: str, _value: object) -> Any:
        is_watched = frame.f_globals.get("__file__") == function.path and frame.f_code.co_qualname == function.name
        return on_line if is_watched else None

    threading.settrace(on_call)
    sys.settrace(on_call)
    return found


def _variables(frame: FrameType) -> Iterator[Variable]:
    used = _with_attributes({name: frame.f_globals.get(name) for name in frame.f_code.co_names})
    values = _with_attributes(frame.f_locals) | _attributes_of_g(used)
    first_names = {id(value): name for name, value in reversed(values.items())}
    for name, value in values.items():
        if name != first_names[id(value)]:
            continue
        kind = type(value)
        model = kind.__name__ if frame.f_globals.get(kind.__name__) is kind else f"{name}.__class__"
        if _is_a(value, "django.db.models", "Model") and value.pk is not None and not value._state.adding:
            yield Variable(name, kind._meta.db_table, model, "pk", f"{model}.{kind._default_manager.name}")
        elif sqlalchemy_instances.is_stored(value):
            state = sys.modules["sqlalchemy"].inspect(value)
            if state.persistent:
                column = state.mapper.primary_key[0]
                session = async_session_of(state.session) or state.session
                holder = next((text for text, each in (values | used).items() if _stands_for(each, session)), "")
                key = state.mapper.get_property_by_column(column).key
                yield Variable(name, column.table.name, model, key, holder, is_async=session is not state.session)


def _with_attributes(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Add the public attributes of each value, and look through Django's lazy objects, as ``request.user`` is one."""
    values = dict(variables)
    for name, value in variables.items():
        values |= {f"{name}.{key}": each for key, each in _attributes(value).items() if str(key)[:1].isalpha()}
    return {name: _attributes(value).get("_wrapped", value) for name, value in values.items()}


def _attributes_of_g(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return what Flask's ``g`` holds, if it is among the variables. A hook often loads a view's row into it."""
    flask = sys.modules.get("flask")
    if flask is None or not flask.has_app_context():
        return {}
    names = [name for name, value in variables.items() if value is flask.g]
    return {f"{name}.{key}": flask.g.get(key) for name in names for key in flask.g if key[:1].isalpha()}


def _attributes(value: object) -> dict[str, Any]:
    try:
        return dict(object.__getattribute__(value, "__dict__"))
    except Exception:  # noqa: BLE001 - a proxy may compute it
        return {}


def _stands_for(value: Any, session: object) -> bool:
    if _is_a(value, "sqlalchemy.orm", "scoped_session"):
        return bool(value.registry.has()) and value() is session
    return value is session


def _is_a(value: object, module: str, name: str) -> bool:
    return issubclass(type(value), getattr(sys.modules.get(module), name, ()))
