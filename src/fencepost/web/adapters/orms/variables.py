"""Watches which variables of a function hold model instances, so that a fix can name a row to lock."""

import sys
import threading
from collections.abc import Iterator, Mapping
from types import FrameType
from typing import Any, NamedTuple

from fencepost.base.signatures import signature_of
from fencepost.web.adapters.orms import sqlalchemy_instances
from fencepost.web.adapters.orms.sqlalchemy_sessions import async_session_of
from fencepost.web.data.units import FunctionName

# ruff: noqa: SLF001 - `_meta`, `_state`, `_default_manager` and `_base_manager` are public


class Variable(NamedTuple):
    """A stored instance, in expressions that are valid within the function."""

    name: str
    table: str
    model: str
    key: str
    """For Django, the expression for its primary key. For SQLAlchemy, the name of an attribute of that key."""
    source: str
    """A Django manager that hides no row, or SQLAlchemy's session. It is empty if no variable holds that session."""
    is_async: bool = False
    is_optional: bool = False
    """Whether a nullable foreign key leads to it."""
    refreshes_from_query: bool = False
    """Whether its ``refresh_from_db`` takes ``from_queryset``, as it does since Django 5.1 unless it is overridden."""


class Namespace(NamedTuple):
    """What the names of a function stand for at one of its lines."""

    instances: list[Variable]
    default_managers: Mapping[str, str]
    """The name of the default manager for each expression that is a Django model, such as ``models.Card``."""


Variables = Mapping[int, Namespace]
"""The variables just before each line first runs, in the order in which the lines run."""


def watch_variables(function: FunctionName) -> Variables:
    """Return a mapping that fills as the function runs, for the rest of this process."""
    found: dict[int, Namespace] = {}

    def on_line(frame: FrameType, event: str, _value: object) -> Any:
        if event == "line" and frame.f_lineno not in found:
            found[frame.f_lineno] = _scope(frame)
        return on_line

    def on_call(frame: FrameType, _event: str, _value: object) -> Any:
        is_watched = frame.f_globals.get("__file__") == function.path and frame.f_code.co_qualname == function.name
        return on_line if is_watched else None

    threading.settrace(on_call)
    sys.settrace(on_call)
    return found


def _scope(frame: FrameType) -> Namespace:
    used = _with_attributes({name: frame.f_globals.get(name) for name in frame.f_code.co_names})
    values = _with_attributes(frame.f_locals) | _attributes_of_g(used)
    first_names = {id(value): name for name, value in reversed(values.items())}
    instances = []
    parents: list[Variable] = []
    for name, value in values.items():
        if name != first_names[id(value)]:
            continue
        if _is_a(value, "django.db.models", "Model") and value.pk is not None and not value._state.adding:
            instances.append(_django_variable(frame, name, type(value), f"{name}.pk", value))
            parents += _django_parents(frame, name, value)
        elif sqlalchemy_instances.is_stored(value):
            state = sys.modules["sqlalchemy"].inspect(value)
            if state.persistent:
                session = async_session_of(state.session) or state.session
                holder = next((text for text, each in (values | used).items() if _stands_for(each, session)), "")
                variable = _sqlalchemy_variable(frame, name, state.mapper, holder)
                instances.append(variable._replace(is_async=session is not state.session))
                if session is state.session:  # an `AsyncSession` cannot load a relationship on demand
                    parents += _sqlalchemy_parents(frame, name, state, holder)
    # A local variable may hold another model in the next call, whose manager has another name.
    managers = {name: "_default_manager" for name, value in values.items() if _is_django_model(value)}
    managers |= {name: value._default_manager.name for name, value in used.items() if _is_django_model(value)}
    return Namespace(instances + parents, managers)


def _django_variable(frame: FrameType, name: str, model: Any, key: str, instance: object) -> Variable:
    """Describe a Django instance, or one of its parents, which is in the same database."""
    expression = _class_expression(frame, name, model)
    manager = "_base_manager" if _may_be_of_other_class(frame, name, model) else _plain_manager(model)
    source = f"{expression}.{manager}"
    router = sys.modules["django.db"].router
    if router.db_for_write(model, instance=instance) != router.db_for_write(model):  # it was loaded with `using()`
        source += f".using({name}._state.db)"
    takes_query = "from_queryset" in signature_of(model.refresh_from_db).parameters
    return Variable(name, model._meta.db_table, expression, key, source, refreshes_from_query=takes_query)


def _plain_manager(model: Any) -> str:
    """Return the name of a manager that hides no row. The default one may leave out blocked cards, for instance."""
    plain = sys.modules["django.db.models"].Manager.get_queryset
    names: list[str] = [each.name for each in model._meta.managers if type(each).get_queryset is plain]
    return names[0] if names else "_base_manager"


def _django_parents(frame: FrameType, name: str, instance: Any) -> Iterator[Variable]:
    """Yield the rows such as ``invoice.company`` that the function mentions, whether or not they are loaded yet."""
    for field in instance._meta.concrete_fields:
        is_mentioned = field.name in frame.f_code.co_names or field.attname in frame.f_code.co_names
        if field.is_relation and is_mentioned and vars(instance).get(field.attname) is not None:
            parent = f"{name}.{field.name}"
            key = f"{name}.{field.attname}" if field.target_field.primary_key else f"{parent}.pk"
            variable = _django_variable(frame, parent, field.related_model, key, instance)
            yield variable._replace(is_optional=field.null)


def _sqlalchemy_variable(frame: FrameType, name: str, mapper: Any, session: str) -> Variable:
    column = mapper.primary_key[0]
    key = mapper.get_property_by_column(column).key
    return Variable(name, column.table.name, _class_expression(frame, name, mapper.class_), key, session)


def _sqlalchemy_parents(frame: FrameType, name: str, state: Any, session: str) -> Iterator[Variable]:
    """Like ``_django_parents``, for the relationships of an instance."""
    for relationship in state.mapper.relationships:
        columns = relationship.local_columns
        names = {relationship.key, *(column.key for column in columns)}
        if relationship.direction.name == "MANYTOONE" and not names.isdisjoint(frame.f_code.co_names):
            variable = _sqlalchemy_variable(frame, f"{name}.{relationship.key}", relationship.mapper, session)
            yield variable._replace(is_optional=any(column.nullable for column in columns))


def _class_expression(frame: FrameType, name: str, model: type) -> str:
    class_name = model.__name__
    if frame.f_globals.get(class_name) is model and not _may_be_of_other_class(frame, name, model):
        return class_name
    return f"{name}.__class__"


def _may_be_of_other_class(frame: FrameType, name: str, model: type) -> bool:
    """Return whether other callers may pass another model than the test does.

    That holds for ``self`` in a method of a base class, and for ``obj`` in ``def bump(obj)``, but not for ``card``.
    """
    code = frame.f_code
    if name == "self":
        return code.co_qualname.rpartition(".")[0] != model.__qualname__ or bool(model.__subclasses__())
    if "." in name and not name.startswith("self."):  # such as `invoice.issuer`
        return False
    is_parameter = name in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    if model.__name__ in code.co_names and not is_parameter:  # as in `source = Card.objects.get(...)`
        return False
    is_named_after_it = name.rpartition(".")[2].replace("_", "") in model.__name__.lower()
    return not is_named_after_it or bool(model.__subclasses__())


def _is_django_model(value: Any) -> bool:
    """Return whether a value is a model that has a table. ``Model`` itself has no ``_meta``."""
    return _is_a(value, "django.db.models.base", "ModelBase") and hasattr(value, "_meta") and not value._meta.abstract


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
