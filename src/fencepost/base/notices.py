"""Delivers notices: messages from any process of a run to the process that writes the report.

An exception would not be a reliable messenger. The code under test may swallow it, or it may be raised in a thread, a
fork or a worker process that nothing waits for. So each notice is appended to a file, whose path all processes inherit
in an environment variable.
"""

import contextlib
import json
import os
import tempfile
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import NoReturn, Self

from fencepost.base.errors import ConfigError
from fencepost.base.text import redact

VARIABLE = "FENCEPOST_NOTICES"


class Topic(StrEnum):
    """What a notice is about."""

    REFUSED = "refused"
    """The code has done something that ends the run, such as what the sandbox or the guard refuses."""
    ADVICE = "warning"
    """A hint, or a limit of the method. It leaves the verdict as it is."""
    GAP = "not checked"
    """Something that the run has not checked, which rules out ``valid``; see ``Weight.GAP``."""
    UNSEEN_DRIVER = "unseen driver"
    """The text is the name of a driver whose statements Fencepost cannot intercept."""
    INTERNAL_ERROR = "internal error"
    """The first line of the text says what Fencepost was doing, and the rest is a traceback."""


@dataclass(frozen=True)
class Notice:
    topic: Topic
    text: str

    @classmethod
    def internal_error(cls, error: BaseException, context: str) -> Self:
        """Describe an unexpected exception. ``context`` is a phrase such as "while writing a reproducer"."""
        return cls(Topic.INTERNAL_ERROR, f"{context}\n{''.join(traceback.format_exception(error))}")

    @property
    def is_for_user(self) -> bool:
        """Whether to show the notice as it is. Notices on other topics reach the user as part of a result."""
        return self.topic in (Topic.ADVICE, Topic.GAP, Topic.INTERNAL_ERROR)


_INHERITED_PATH = os.environ.get(VARIABLE)  # read on import, before the code under test can clear the environment

# Keeps a warning inside a loop from filling the disk. Nothing else depends on it, as the inbox drops duplicates too.
_delivered: set[tuple[str, Notice]] = set()


def post(topic: Topic, text: str) -> None:
    """Send a notice to the ``Inbox`` of this run, if there is one."""
    notice = Notice(topic, redact(text))
    path = os.environ.get(VARIABLE, _INHERITED_PATH)
    if not path or (path, notice) in _delivered:
        return
    line = json.dumps([notice.topic, notice.text]) + "\n"
    with contextlib.suppress(OSError):  # the run is over, or a fault is being injected into this very write
        descriptor = os.open(path, os.O_WRONLY | os.O_APPEND)
        try:
            os.write(descriptor, line.encode())  # a single append, so that lines of several processes do not mix
        finally:
            os.close(descriptor)
        _delivered.add((path, notice))


def refuse(message: str) -> NoReturn:
    """End the run with this message, and raise it as a ``ConfigError``."""
    post(Topic.REFUSED, message)  # raising is not enough: the code under test may catch the error and retry
    raise ConfigError(message)


def post_internal_error(error: BaseException, context: str) -> None:
    """Send the traceback of an unexpected exception, for the log in the results directory."""
    notice = Notice.internal_error(error, context)
    post(notice.topic, notice.text)


def create_file(directory: str | None) -> str:
    """Return the path of a new file for notices, which is the value for ``VARIABLE``."""
    descriptor, path = tempfile.mkstemp(prefix="fencepost-notices-", dir=directory)
    os.close(descriptor)
    return path


def first_refusal() -> str | None:
    """Return the text of the first refusal that any process has posted, for a run that has no ``Inbox``."""
    path = os.environ.get(VARIABLE)
    *lines, _partial_line = Path(path).read_bytes().split(b"\n") if path else [b""]
    return next((text for topic, text in map(json.loads, lines) if topic == Topic.REFUSED), None)


class Inbox:
    """Receives the notices of all processes that inherit the variables in ``self.environment``."""

    def __init__(self, directory: str | None = None) -> None:
        self._path = Path(create_file(directory))
        self.environment = {VARIABLE: str(self._path)}
        self._file = self._path.open("rb")
        self._partial_line = b""
        self.received: list[Notice] = []

    def close(self) -> None:
        self._file.close()
        self._path.unlink(missing_ok=True)

    def receive(self) -> list[Notice]:
        """Return the notices that arrived since the last call, leaving out duplicates of earlier notices."""
        unread = self._partial_line + self._file.read()
        *lines, self._partial_line = unread.split(b"\n")
        new_notices = []
        for line in lines:
            topic, text = json.loads(line)
            notice = Notice(Topic(topic), text)
            if notice not in self.received:
                self.received.append(notice)
                new_notices.append(notice)
        return new_notices

    def texts(self, topic: Topic) -> list[str]:
        """Return the texts of all notices on a topic that ``receive`` has returned so far."""
        return [notice.text for notice in self.received if notice.topic is topic]


@contextlib.contextmanager
def forwarding_warnings() -> Iterator[Inbox]:
    """Provide an inbox for a reproducer, and pass on only the notices that are meant for the user.

    A refusal must fail the reproducer, but not end the run and lose the finding.
    """
    with contextlib.closing(Inbox()) as inbox:
        yield inbox
        for notice in inbox.receive():
            if notice.is_for_user:
                post(notice.topic, notice.text)
