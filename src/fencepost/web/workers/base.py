"""A unit of work that is the call of a function."""

import contextlib
import functools
import inspect
import json
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from fencepost.base.patching import patched
from fencepost.program.call_sites import INSTALLED_PACKAGES, raising_stack
from fencepost.races.refusals import is_deliberate
from fencepost.races.values import error_text
from fencepost.web.event_loops import run_in_new_loop
from fencepost.web.units import Delivery, Ending, Intent, Outcome, Production, Reason, Record, UnitKind

MAX_ATTEMPTS = 3
"""A replay retries a task at once. If that does not help, it may be waiting for the other replay."""

NO_UNIQUENESS = "{queue} lets two workers run the same task at once"

_REFUSALS = ("LockError", "SystemExit", "TaskLockedException")
"""These are deliberate although no ``raise`` under test is behind them: a lock of redis-py or Huey, or ``sys.exit``."""
_RETURNS = Outcome(Ending.ACCEPTED, "returns")
_POSTPONED = Outcome(Ending.REFUSED, "is retried later", reason=Reason.POSTPONED)


def _never(_error: Exception) -> bool:
    return False


@dataclass
class Call:
    """Implements ``Unit``."""

    kind: UnitKind
    name: str
    run: Callable[[], object]
    """Does what production does for one attempt. It may return a coroutine."""
    delivery: Delivery = field(default_factory=Delivery)
    is_retried: Callable[[Exception], bool] = _never
    """Whether the queue runs it again after this exception."""
    outcome: Outcome | None = None

    intent = Intent.WRITE

    @property
    def endpoint(self) -> str:
        return f"{self.kind} {self.name}"

    @property
    def is_expected_to_write(self) -> bool:
        return self.kind is UnitKind.FUNCTION

    def note_return(self) -> None:
        self.outcome = _RETURNS

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        """A checkpoint is still in any context that its test has entered."""
        return contextlib.nullcontext()

    def replay(self, production: Production) -> Outcome:
        for _ in range(MAX_ATTEMPTS):
            try:
                return self._returned(self._attempt())
            except Exception as error:
                if not self.is_retried(error):
                    raise
            production.wait_for_retry()
        return _POSTPONED

    def failure(self, error: BaseException) -> Outcome:
        """A function refuses with a ``raise`` statement, or by letting a lock raise that another one holds."""
        if isinstance(error, SystemExit) and not error.code:
            return _RETURNS
        name = type(error).__name__
        is_refusal = is_deliberate(error) or name in _REFUSALS
        ending = Ending.REFUSED if is_refusal else Ending.FAILED
        return Outcome(ending, f"raises {name}", error=error_text(error), error_stack=raising_stack(error))

    def _attempt(self) -> object:
        result = self.run()
        return run_in_new_loop(result) if inspect.iscoroutine(result) else result

    def _returned(self, result: object) -> Outcome:
        if not self.kind.has_caller:
            return _RETURNS
        # To ask an object for its text might run a query.
        body = json.dumps(result, skipkeys=True, default=lambda value: type(value).__name__)
        return Outcome(Ending.ACCEPTED, _RETURNS.code, body=body, is_json=True)


Describe = Callable[..., Call | None]
"""Takes the arguments of a function, and returns the unit that this call is, if any."""


def recording(function: Callable[..., Any], describe: Describe, record: Record) -> Callable[..., Any]:
    """Return a function that does the same, and records each call."""

    @functools.wraps(function)
    def recorded(*arguments: Any, **options: Any) -> Any:
        call = describe(*arguments, **options)
        if call is None:
            return function(*arguments, **options)
        with record(call):
            result = function(*arguments, **options)
            call.note_return()
        return result

    @functools.wraps(function)
    async def recorded_async(*arguments: Any, **options: Any) -> Any:
        call = describe(*arguments, **options)
        if call is None:
            return await function(*arguments, **options)
        with record(call):
            result = await function(*arguments, **options)
            call.note_return()
        return result

    return recorded_async if inspect.iscoroutinefunction(function) else recorded


def recording_method(owner: type, name: str, describe: Describe, record: Record) -> patched:
    return patched(owner, name, recording(getattr(owner, name), describe, record))


def is_of_project(module: str) -> bool:
    path = getattr(sys.modules.get(module), "__file__", None)
    return isinstance(path, str) and INSTALLED_PACKAGES not in path
