"""Finds out what a guessed claim returns: where the job is in its result, and how it says that there is none.

That shows only once the claim gets a job, and only the gate's measurements know how to wait for one. But they need a
claim that returns ``(job, ticket)``. So they run on functions that mark each job, and search each result for the mark.
"""

import contextlib
import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.text import shorten
from fencepost.cli.drafts.classes import import_of
from fencepost.cli.drafts.template import role_function
from fencepost.gate.engine.calling import MESSAGE_WIDTH
from fencepost.model.queues.roles import CLAIM, PUT

MARK = "drafted-job-"  # the gate's jobs have names like 'a', as the examples for other arguments do
READER = "_claim_reader"
"""The global variable in which ``searching_claim`` expects a ``ClaimReader``."""
MAX_DEPTH = 3  # of a part of a ticket, as in claimed[0].body['name']


@dataclass(frozen=True)
class Shape:
    """What a claim returns. The first two fields are source code that selects a part of it."""

    payload: str
    condition: str | None = ""
    """The part that is false if there is no job. None if the claim always raises an exception then."""
    parts: Mapping[str, str] = field(default_factory=dict)
    error: str = ""
    """The class of the exception with which the claim says that there is no job, if it does."""
    error_import: str = ""

    def claim(self, call: str) -> str:
        """Return the source of the function ``claim``. Its ticket is all that the call returns."""
        statements = [f"ticket = {call}"]
        if self.error:
            statements = ["try:", f"    ticket = {call}", f"except {self.error}:", "    return None"]
        if self.condition is not None:
            statements += [f"if not ticket{self.condition}:", "    return None"]
        return role_function(CLAIM, *statements, f"return ticket{self.payload}, ticket")


def marking_put(call: str) -> str:
    """Return the source of a ``put`` whose jobs a ``ClaimReader`` recognizes."""
    return role_function(PUT, f"job = {MARK!r} + job", call)


def searching_claim(call: str) -> str:
    """Return the source of a ``claim`` that works wherever the job is in the result of the call."""
    return role_function(CLAIM, f"with {READER}.noting_errors():", f"    return {READER}.read({call})")


class ClaimReader:
    """Sees the outcome of each call of one claim, and derives its ``Shape``."""

    def __init__(self) -> None:
        self._found: Shape | None = None
        self._without_job: list[object] = []
        self._errors: dict[str, type[Exception]] = {}

    @contextlib.contextmanager
    def noting_errors(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            self._errors[type(error).__name__] = type(error)
            raise

    def read(self, claimed: object) -> tuple[str, object] | None:
        """Return the job and the ticket, or None if there is no marked job in this result."""
        for accessor, _, value in _parts(claimed):
            text = value.decode(errors="replace") if isinstance(value, bytes) else value
            if isinstance(text, str) and text.startswith(MARK):
                payload = f"{accessor}.decode()" if isinstance(value, bytes) else accessor
                self._found = self._found or Shape(payload, parts={part: name for part, name, _ in _parts(claimed)})
                return text.removeprefix(MARK), claimed
        self._without_job.append(claimed)
        return None

    def raise_if_unreadable(self) -> None:
        """Raise ``ConfigError`` if the claim has returned something, but never a job."""
        results = [result for result in self._without_job if result]
        if results and not self._found:
            raise ConfigError(f"claim() does not return the job that was put, but {_shown(results[-1])}")

    def shape(self, empty_error: str) -> Shape:
        """Return the shape, given the name of the exception that an empty queue raises. A job must have been read."""
        assert self._found
        shape = replace(self._found, condition=self._condition(self._found.payload))
        if error := self._errors.get(empty_error):
            error_import = "" if error.__module__ == "builtins" else import_of(error)
            return replace(shape, error=empty_error, error_import=error_import)
        return shape

    def _condition(self, payload: str) -> str | None:
        if not self._without_job:
            return None
        nothing = self._without_job[0]
        for accessor, _, value in _parts(nothing):  # it may be (None, None), which is true
            if payload.startswith(accessor) and not value:
                return accessor
        raise ConfigError(f"claim() returns {_shown(nothing)} although there is no job")


def _shown(result: object) -> str:
    return shorten(repr(result), MESSAGE_WIDTH)


def _parts(whole: object) -> Iterator[tuple[str, str, object]]:
    """Yield the source that selects each part of an object, its name and its value, from the outside in."""
    level: list[tuple[str, str, object]] = [("", "", whole)]
    for _ in range(MAX_DEPTH + 1):
        yield from level
        level = [(outer + inner, name, part) for outer, _, value in level for inner, name, part in _members(value)]


def _members(value: Any) -> list[tuple[str, str, object]]:
    if isinstance(value, Mapping | sqlite3.Row):
        return [(f"[{key!r}]", key, part) for key, part in dict(value).items() if isinstance(key, str)]
    if isinstance(value, list | tuple) and not hasattr(value, "_fields"):
        return [(f"[{index}]", "", part) for index, part in enumerate(value)]
    names = [name for source in ("_fields", "__dict__", "__slots__") for name in getattr(value, source, ())]
    public = [name for name in names if name.isidentifier() and not name.startswith("_")]
    return [(f".{name}", name, getattr(value, name, None)) for name in public]
