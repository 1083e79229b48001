"""Messages from any process of a run to the process that reports.

An exception is not enough for these. The code under test may swallow it, or it may be raised in a thread, a fork or a
worker that nobody listens to. So each notice is appended to a file, whose path all processes inherit.
"""

import contextlib
import json
import os
import tempfile
import traceback
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from fencepost.text import redact

VARIABLE = "FENCEPOST_NOTICES"


class Topic(StrEnum):
    REFUSED = "refused"  # a connection was refused: the run must end
    WARNING = "warning"
    UNSEEN_DRIVER = "unseen driver"  # the text is the name of a driver whose statements Fencepost cannot see
    INTERNAL_ERROR = "internal error"  # the text is a traceback


@dataclass(frozen=True)
class Notice:
    topic: Topic
    text: str


_inherited_path = os.environ.get(VARIABLE)  # the code under test may clear the environment
_posted: set[Notice] = set()


def post(topic: Topic, text: str) -> None:
    """Send a notice to the ``Inbox`` of this run, unless this process has sent it before."""
    notice = Notice(topic, redact(text))
    path = os.environ.get(VARIABLE, _inherited_path)
    if not path or notice in _posted:
        return
    with contextlib.suppress(OSError):  # the run is over, or a fault is being injected into this very write
        descriptor = os.open(path, os.O_WRONLY | os.O_APPEND)
        try:
            os.write(descriptor, json.dumps([notice.topic, notice.text]).encode() + b"\n")
        finally:
            os.close(descriptor)
        _posted.add(notice)


def post_internal_error(error: BaseException, context: str) -> None:
    """Send the traceback of an unexpected exception, for the log in the results directory."""
    post(Topic.INTERNAL_ERROR, format_internal_error(error, context))


def format_internal_error(error: BaseException, context: str) -> str:
    """The first line says what Fencepost was doing, as in "while writing a reproducer"."""
    return f"{context}\n{''.join(traceback.format_exception(error))}"


class Inbox:
    """Receives the notices of the processes that have its ``environment``."""

    def __init__(self) -> None:
        descriptor, path = tempfile.mkstemp(prefix="fencepost-notices-")
        self._file = os.fdopen(descriptor, "rb")
        self._partial_line = b""
        self._received: dict[Notice, None] = {}
        self.environment = {VARIABLE: path}

    def close(self) -> None:
        self._file.close()
        Path(self.environment[VARIABLE]).unlink(missing_ok=True)

    def receive(self) -> list[Notice]:
        """Return the notices that have arrived since the last call, without repetitions."""
        *lines, self._partial_line = (self._partial_line + self._file.read()).split(b"\n")
        new = []
        for line in lines:
            topic, text = json.loads(line)
            notice = Notice(Topic(topic), text)
            if notice not in self._received:
                self._received[notice] = None
                new.append(notice)
        return new

    def texts(self, topic: Topic) -> list[str]:
        """Return all that has been received on a topic."""
        return [notice.text for notice in self._received if notice.topic is topic]
