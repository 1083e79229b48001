"""A unit of work that is the call of a function."""

import contextlib
import functools
import inspect
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Protocol

from fencepost.base.call_sites import raising_stack
from fencepost.base.patching.attributes import patched
from fencepost.races.refusals import is_deliberate
from fencepost.races.values import error_text
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.units import Delivery, Ending, Intent, Outcome, Production, Record, Unit, UnitKind, Words

NO_UNIQUENESS = "{queue} lets two workers run the same task at once"

RETURNS = Outcome(Ending.ACCEPTED, "returns")

_REFUSALS = ("LockError", "RateLimitExceeded", "RowGone", "SystemExit", "TaskLockedException")
"""The exceptions that are deliberate without a ``raise`` under test: a library's lock or limit, or ``sys.exit``."""


@dataclass
class TaskCall:
    """The call of a task or a command as a ``Unit``."""

    kind: UnitKind
    name: str
    run: Callable[..., object]
    """A function that does what production does for one attempt. It may return a coroutine."""
    delivery: Delivery = field(default_factory=Delivery)
    outcome: Outcome | None = None

    discovered = None
    intent = Intent.WRITE
    typed_words = Words()
    url_path = ""
    is_expected_to_write = True

    @property
    def endpoint(self) -> str:
        return f"{self.kind} {self.name}"

    def before_checkpoint(self) -> None:
        pass

    def amend(self, amendment: Amendment) -> None:
        raise NotImplementedError("only a unit with a caller gets a rival")

    def note_return(self, _result: object) -> None:
        self.outcome = RETURNS

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        """Return an empty context. A checkpoint is still in any context that its test has entered."""
        return contextlib.nullcontext()

    def replay(self, production: Production) -> Outcome:  # noqa: ARG002 - part of the protocol
        self._attempt()
        return RETURNS

    def failure(self, error: BaseException) -> Outcome:
        return outcome_of_error(error)

    def _attempt(self, *arguments: object) -> object:
        result = self.run(*arguments)
        return run_in_new_loop(result) if inspect.iscoroutine(result) else result


def outcome_of_error(error: BaseException) -> Outcome:
    """Classify an exception as a refusal or a failure.

    A function refuses with a ``raise`` statement, or by letting a lock raise that another one holds.
    """
    if isinstance(error, SystemExit) and not error.code:
        return RETURNS
    name = type(error).__name__
    is_refusal = is_deliberate(error) or name in _REFUSALS
    ending = Ending.REFUSED if is_refusal else Ending.FAILED
    return Outcome(ending, f"raises {name}", error=error_text(error), error_stack=raising_stack(error))


class Returning(Unit, Protocol):
    """A unit that ends when a function returns."""

    def note_return(self, result: Any, /) -> None: ...


Describe = Callable[..., Returning | None]
"""A function that takes the arguments of a call, and returns the unit that this call is, if any."""


def recording(
    function: Callable[..., Any], describe: Describe, record: Record, *, is_async: bool = False
) -> Callable[..., Any]:
    """Return a function that does the same, and records each call. ``is_async`` says that it returns a coroutine."""

    @functools.wraps(function)
    def recorded(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        call = describe(*arguments, **options)
        if call is None:
            return function(*arguments, **options)
        with record(call):
            result = function(*arguments, **options)
            call.note_return(result)
        return result

    @functools.wraps(function)
    async def recorded_async(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        call = describe(*arguments, **options)
        if call is None:
            return await function(*arguments, **options)
        with record(call):
            result = await function(*arguments, **options)
            call.note_return(result)
        return result

    return recorded_async if is_async or inspect.iscoroutinefunction(function) else recorded


def recording_method(owner: type, name: str, describe: Describe, record: Record) -> patched:
    return patched(owner, name, recording(getattr(owner, name), describe, record))
