"""What the tests pass to a program as a hook, a clock or ``send``, and an error that those can raise."""

from types import ModuleType
from typing import Any
from unittest.mock import Mock

from model.calls import RealCall
from model.operations import OPERATIONS


class Cancelled(BaseException):
    """Like KeyboardInterrupt, this is not caught by ``except Exception``."""


class Bare:
    """A callback that is no function: it has no name, takes no keywords, and is falsy."""

    def __init__(self, result: object = None) -> None:
        self.result = result
        self.arguments: list[object] = []

    def __call__(self, *arguments: object) -> object:
        self.arguments += arguments
        return self.result

    def __bool__(self) -> bool:
        return False

    def __repr__(self) -> str:
        return "falsy_callback"


class Returning:
    """A callback that returns each of these values in turn, or raises it if it is an exception."""

    def __init__(self, *results: object) -> None:
        self.results = results
        self.mock = Mock(side_effect=results)

    def __call__(self, *arguments: object) -> object:
        return self.mock(*arguments)

    def __repr__(self) -> str:
        return f"Returning({', '.join(map(_source_of, self.results))})"


def _source_of(value: object) -> str:
    if not isinstance(value, type):
        return repr(value)
    return value.__name__ if value.__module__ == "builtins" else f"worker.{value.__name__}"


def with_callbacks(call: RealCall, worker: ModuleType) -> RealCall:
    """The model of ``run_once`` takes what the two callbacks return, and the program takes the callbacks."""
    if call.function != "run_once":
        return call
    names = [argument.name for argument in OPERATIONS[call.function].arguments]
    named: dict[str, Any] = dict(zip(names, call.arguments, strict=False)) | call.keywords
    errors = {"Retryable": worker.Retryable, "Permanent": worker.Permanent, "KeyError": KeyError}
    clock = Returning(named.pop("claim_ms"), named.pop("finish_ms"))
    response = named.pop("response")
    return RealCall(
        call.function, named.pop("owner"), clock=clock, send=Returning(errors.get(response, response)), **named
    )
