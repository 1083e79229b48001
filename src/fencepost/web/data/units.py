"""The unit of work: an HTTP request, a task, a command, or a function.

An adapter watches the tests for one sort of unit, and says in the terms of this module how it has ended and how
production may run it. The adapters are in ``frameworks``, ``tasks`` and ``direct``. Nothing else knows what
a status code is, or a worker. Since most units are requests, the rest of the plugin speaks of a *request* for any of
them, and calls its name an *endpoint*.
"""

import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from enum import Enum, StrEnum, auto
from typing import Any, NamedTuple, Protocol

from fencepost.base.call_sites import CallStack
from fencepost.web.data.amendments import Amendment

Words = frozenset[str]

_WORD = re.compile(r"\d+\.\d+|[^\W_]+")


def words_in(text: str) -> Words:
    """Return the words and numbers of a text, in a form that is the same in a payload and in the database."""
    return frozenset(word.rstrip("0").rstrip(".") if "." in word else word for word in _WORD.findall(text.lower()))


class UnitKind(StrEnum):
    """The sort of a unit of work. Except for a request, the value is the first word of the name of a unit."""

    REQUEST = "request"
    TASK = "task"
    COMMAND = "command"
    FUNCTION = "function"

    @property
    def noun(self) -> str:
        """The word for one execution of such a unit."""
        return "request" if self is UnitKind.REQUEST else "run"

    @property
    def has_caller(self) -> bool:
        """Whether somebody acts on the answer."""
        return self in (UnitKind.REQUEST, UnitKind.FUNCTION)


class Intent(Enum):
    """What a unit is meant to do, as its HTTP method or its operation says."""

    READ = auto()
    """Any client may repeat it, and what it writes is mostly a cache or a statistic."""
    WRITE = auto()
    DELETE = auto()


class Ending(Enum):
    """Whether a unit has done its work."""

    ACCEPTED = auto()
    REFUSED = auto()
    """The application has said no."""
    FAILED = auto()
    """The application has raised an exception, or has answered with a server error."""


class Reason(Enum):
    """Why a unit has not done its work, if its answer says so."""

    TOO_LATE = auto()
    UNCHANGED = auto()
    LOGGED_OUT = auto()
    POSTPONED = auto()
    """Its queue is going to run it again."""


class FunctionName(NamedTuple):
    """The file and the qualified name of a function, as a stack has them."""

    path: str
    name: str


class ViewClass(NamedTuple):
    """The file and the qualified name of a class-based view."""

    path: str
    name: str


@dataclass(frozen=True)
class Outcome:
    """How one execution of a unit has ended, and what its caller has got."""

    ending: Ending
    code: str
    """An HTTP status or a word such as "returns". A replay must have the code of its test."""
    detail: str = ""
    """What follows the code, such as the target of a redirect."""
    verb: str = ""
    """What precedes the code in a sentence."""
    reason: Reason | None = None
    is_redirect: bool = False
    body: str = field(default="", repr=False)
    """What the caller gets, if that is text."""
    is_json: bool = False
    query: str = field(default="", repr=False)
    """The query string of a redirect."""
    error: str = ""
    """The exception that the application did not handle, if any."""
    error_stack: CallStack = ()
    view: ViewClass | None = None
    """The class that has answered. No stack shows it if it has inherited all of its methods."""

    @property
    def outline(self) -> str:
        """The code and its detail. They tell an accepted unit from a refused one, unless only the body does."""
        return self.code + self.detail

    @property
    def has_failed(self) -> bool:
        return self.ending is Ending.FAILED

    def says(self, text: str) -> str:
        """Return a predicate for its code or its outline, such as "responds 302"."""
        return f"{self.verb} {text}".lstrip()


class Retry(Enum):
    """When a unit is run again although it has not finished."""

    NEVER = auto()
    BY_USER = auto()
    """After a crash. If it had done all of its work by then, the retry counts as a second one."""
    AFTER_KILL = auto()
    """The queue delivers it again until a worker has acknowledged it. Its work must still be done only once."""
    AFTER_EXCEPTION = auto()
    """Likewise, but only if it raises an exception, of whatever type."""

    @property
    def is_automatic(self) -> bool:
        return self in (Retry.AFTER_KILL, Retry.AFTER_EXCEPTION)


@dataclass(frozen=True, kw_only=True)
class Delivery:
    """How production may run a unit. Each rule is a sentence that says why, unless that goes without saying."""

    may_overlap: bool = True
    overlap_rule: str = ""
    retry: Retry = Retry.BY_USER
    retry_rule: str = ""
    """Why it is run again after its process was killed, or why not."""


@dataclass(frozen=True)
class Message:
    """A task in its queue."""

    id: str
    changes: Mapping[str, bytes] = field(default_factory=dict)
    """The pickled values that differ from those of the recorded call, under names that the adapter chooses."""
    is_delayed: bool = False


class Broker(Protocol):
    """Holds the messages of one task outside of the process that runs it."""

    def take(self) -> Sequence[Message]:
        """Return the messages that a crash has left, if any."""

    def keep(self, messages: Sequence[Message]) -> None:
        """Store the messages that remain if this process dies."""

    def wait_for_retry(self, messages: Sequence[Message], *, is_delayed: bool) -> None:
        """Store the messages that an attempt has left, and return when the first one is due."""


@dataclass(frozen=True)
class Production:
    """What a replay must do as in production, and unlike its test."""

    settings: Mapping[str, object]
    commit_injected: Callable[[], Awaitable[None]]
    """Commits a session that the test has injected in place of the dependency that would commit."""
    broker: Broker | None = None
    new_session: Callable[..., Any] | None = None
    needs_transaction: bool = False
    """Whether a function fails without a transaction, so that each of its callers must have one."""


class Unit(Protocol):
    """A unit of work that the application is about to run. Its name, intent and outcome are known once it has."""

    @property
    def kind(self) -> UnitKind: ...

    @property
    def endpoint(self) -> str:
        """Its name, such as ``POST /orders/<id>/pay``, ``POST /graphql (pay)`` or ``task shop.tasks.charge``."""

    @property
    def discovered(self) -> FunctionName | None:
        """Its function, if it is a unit only because a test calls that; see ``recording/discovery.py``."""

    @property
    def intent(self) -> Intent: ...

    @property
    def typed_words(self) -> Words:
        """The words of what a user has entered, with the names of the fields."""

    @property
    def url_path(self) -> str:
        """The path of an HTTP request, with the ids in it. It is empty for other units."""

    @property
    def is_expected_to_write(self) -> bool:
        """Whether to tell the user if it does not write."""

    @property
    def delivery(self) -> Delivery: ...

    @property
    def outcome(self) -> Outcome | None:
        """Its outcome in the test, without a body. None if an exception has reached the test."""

    def before_checkpoint(self) -> None:
        """Note what a replay needs to know of the test's database, which no fork can read."""

    def amend(self, amendment: Amendment) -> None:
        """Change what its caller has sent. This is called in a fork, just before ``replay``."""

    def replay(self, production: Production) -> Outcome:
        """Run it. This is called in a fork that was made before the application saw it."""

    def failure(self, error: BaseException) -> Outcome:
        """Return its outcome if ``replay`` raises this exception."""

    def application_context(self) -> AbstractContextManager[object]:
        """Return the context that other code needs in order to use the application's ORM."""


Record = Callable[[Unit], AbstractContextManager[None]]
"""Returns the context in which an adapter lets the application run a unit, so that it is recorded."""
