"""Example values for a parameter, from its annotation."""

import contextlib
import types
import typing
from collections.abc import Callable
from inspect import Parameter, unwrap
from typing import ForwardRef

from fencepost.gate.reproducer.literals import is_literal
from fencepost.gate.target.arguments import EXAMPLES_BY_TYPE, examples_of
from fencepost.gate.target.functions import signature_or_guess

_VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


def parameters_of(function: Callable[..., object]) -> list[Parameter]:
    """Return the parameters, with each annotation that is only a name replaced by its type, as far as possible."""
    parameters = signature_or_guess(function).parameters.values()
    return [each.replace(annotation=_resolved(each.annotation, function)) for each in parameters]


def result_types(function: Callable[..., object]) -> tuple[object, ...]:
    """Return the types that a function may return, according to its annotation."""
    return options_of(_resolved(signature_or_guess(function).return_annotation, function))


def options_of(annotation: object) -> tuple[object, ...]:
    """Return the members of a union other than None, or else the annotation itself."""
    if typing.get_origin(annotation) not in (typing.Union, types.UnionType):
        return (annotation,)
    return tuple(option for option in typing.get_args(annotation) if option is not type(None))


def _resolved(annotation: object, function: Callable[..., object]) -> object:
    if not isinstance(annotation, str):
        return annotation
    owner = function.__init__ if isinstance(function, type) else function  # type: ignore[misc]
    holder = types.SimpleNamespace(__annotations__={"type": annotation})
    with contextlib.suppress(Exception):  # the name may be imported only for type checkers
        return typing.get_type_hints(holder, getattr(unwrap(owner), "__globals__", {}))["type"]
    return annotation


def is_required(parameter: Parameter) -> bool:
    return parameter.default is Parameter.empty and parameter.kind not in _VARIADIC


def examples(parameter: Parameter) -> tuple[object, ...]:
    """Return example values for a parameter, as far as they can be written as literals. There may be none."""
    return _examples_of_type(parameter.annotation)


def lacks_examples(parameter: Parameter) -> str:
    """Continue a sentence about the function that has this parameter."""
    return f"has a parameter {parameter.name!r} for which no example value can be generated"


def _examples_of_type(annotation: object) -> tuple[object, ...]:
    if annotation is Parameter.empty or isinstance(annotation, str | ForwardRef):
        return tuple(EXAMPLES_BY_TYPE[str])
    options = options_of(annotation)
    if options != (annotation,):
        return next(filter(None, map(_examples_of_type, options)), (None,) if len(options) == 1 else ())
    if not _may_be_literal(annotation):
        return ()  # Hypothesis would take seconds to build objects that are of no use
    return tuple(value for value in examples_of(annotation) if is_literal(value))


def _may_be_literal(annotation: object) -> bool:
    if arguments := typing.get_args(annotation):
        return all(map(_may_be_literal, arguments))
    if not isinstance(annotation, type) or annotation in EXAMPLES_BY_TYPE or typing.is_typeddict(annotation):
        return True
    return annotation.__module__ in ("builtins", "collections.abc", "typing")
