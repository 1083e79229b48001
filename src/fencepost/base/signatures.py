"""Reads the signatures of functions, whatever their annotations name.

An annotation is evaluated only when something asks for it, so it can name a type that is imported only for type
checkers. ``inspect.signature`` does ask, and then raises ``NameError``.
"""

import contextlib
import functools
import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import ForwardRef, get_args


def signature_of(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Return the signature. An annotation that cannot be evaluated is a string, as if it were in quotes.

    Raise ``ValueError`` if there is no signature, as for some builtins.
    """
    read = functools.partial(inspect.signature, function, follow_wrapped=follow_wrapped)  # noqa: TID251 - the one use
    with contextlib.suppress(Exception):  # an annotation can be any expression
        return read()
    quoted = read(annotation_format=Format.STRING)
    with contextlib.suppress(Exception):  # this format forgives an unknown name, but no other error
        return _merged(read(annotation_format=Format.FORWARDREF), quoted)
    return quoted


def _merged(evaluated: inspect.Signature, quoted: inspect.Signature) -> inspect.Signature:
    """Return the signature with the annotations that have a complete value, and with the text of the others."""
    parameters = [
        quoted.parameters[name] if _is_incomplete(parameter.annotation) else parameter
        for name, parameter in evaluated.parameters.items()
    ]
    returning = quoted if _is_incomplete(evaluated.return_annotation) else evaluated
    return returning.replace(parameters=parameters)


def _is_incomplete(annotation: object) -> bool:
    return isinstance(annotation, ForwardRef) or any(map(_is_incomplete, get_args(annotation)))
