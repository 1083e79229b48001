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
from fencepost.model.queue_guarantees import REQUIRED_ROLES, Role

_EXAMPLES = {
    Role.PUT: (("queue", "job"), "queue.enqueue(job)"),
    Role.CLAIM: (("queue",), "return (job := queue.claim()) and (job.payload, job)"),
    Role.ACK: (("queue", "ticket"), "return queue.complete(ticket)"),
    Role.NACK: (("queue", "ticket"), "return queue.fail(ticket)"),
    Role.EXTEND: (("queue", "ticket"), "return queue.heartbeat(ticket)"),
    Role.SWEEP: (("queue",), "queue.requeue_expired()"),
}
"""The parameters and a typical body of each role."""


def how_to_write(role: Role) -> str:
    parameters, body = _EXAMPLES[role]
    return f"write it like `def {role}({', '.join(parameters)}): {body}`"


def defined_roles(module: ModuleType) -> tuple[str, ...]:
    """Return the names of the roles that a check file defines. Raise ``ConfigError`` unless they can be called."""
    roles = [role for role in Role if callable(getattr(module, role, None))]
    for role in REQUIRED_ROLES:
        if role not in roles:
            raise ConfigError(f"{Path(module.__file__ or '').name}: {role}() is missing; {how_to_write(role)}")
    for role in roles:
        _validate(function_of(module, role), role)
    if hasattr(module, "observe"):
        reason = "QueueGuarantees judges only what the calls return"
        raise ConfigError(f"{location_of(module, 'observe')}: remove observe(), since {reason}")
    for function in unused_functions(module):
        if function.name not in roles:
            names = listed([role.value for role in Role])
            post(Topic.UNCHECKED, f"{function.line}: {function.name}() is never called, since the roles are {names}")
    return tuple(role.value for role in roles)


def _validate(function: CheckFunction, role: Role) -> None:
    parameters, _ = _EXAMPLES[role]
    required = [parameter for parameter in function.parameters if parameter.default is Parameter.empty]
    takes_enough = bool(function.variadic) or len(function.parameters) >= len(parameters)
    if len(required) > len(parameters) or not takes_enough:
        raise operation_error(function, f"must take {listed(parameters)}", remedy=how_to_write(role))
    if function.is_generator:
        raise operation_error(function, "is a generator", remedy=how_to_write(role))
