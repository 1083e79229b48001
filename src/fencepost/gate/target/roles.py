"""Finds the roles of a check file with ``QueueGuarantees``, and says how to write one that is missing or wrong."""

from inspect import Parameter
from pathlib import Path
from types import ModuleType

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Topic, post
from fencepost.base.text import listed
from fencepost.gate.target.functions import CheckFunction, function_of
from fencepost.gate.target.operations import operation_error, unused_functions
from fencepost.gate.target.syntax import location_of
from fencepost.model.queues.roles import ROLES, Role


def defined_roles(module: ModuleType) -> tuple[str, ...]:
    """Return the names of the roles that a check file defines. Raise ``ConfigError`` unless they can be called."""
    roles = [name for name in ROLES if callable(getattr(module, name, None))]
    for role in ROLES.values():
        if role.name in roles:
            _validate(function_of(module, role.name), role)
        elif role.is_required:
            raise ConfigError(f"{Path(module.__file__ or '').name}: {role}() is missing; {role.usage}")
    if hasattr(module, "observe"):
        reason = "QueueGuarantees judges only what the calls return"
        raise ConfigError(f"{location_of(module, 'observe')}: remove observe(), since {reason}")
    for function in unused_functions(module):
        if function.name not in roles:
            names = listed(list(ROLES))
            post(Topic.UNCHECKED, f"{function.line}: {function.name}() is never called, since the roles are {names}")
    return tuple(roles)


def _validate(function: CheckFunction, role: Role) -> None:
    parameters = role.takes.value
    required = [parameter for parameter in function.parameters if parameter.default is Parameter.empty]
    takes_enough = bool(function.variadic) or len(function.parameters) >= len(parameters)
    if len(required) > len(parameters) or not takes_enough:
        raise operation_error(function, f"must take {listed(parameters)}", remedy=role.usage)
    if function.is_generator:
        raise operation_error(function, "is a generator", remedy=role.usage)
