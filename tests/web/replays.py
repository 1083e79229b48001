"""Runs a function as a checkpoint runs a request: in a fork, with a link to this process."""

import contextlib
import os
import select
import socket
import traceback
import warnings
from collections.abc import Callable
from dataclasses import dataclass

from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.replay.link import ExaminerLink


@dataclass(frozen=True)
class Returned:
    value: object


@dataclass(frozen=True)
class Replayed:
    messages: list[object]
    value: object = None
    obstacle: str = ""


def in_replay(
    function: Callable[[ExaminerLink], object], reply: Callable[[object], object] = lambda _: None
) -> Replayed:
    ours, theirs = Channel.pair()
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about other threads
        pid = os.fork()
    if pid == 0:
        _run(function, theirs)
    theirs.close()
    messages = []
    try:
        while not isinstance(message := ours.receive(), Returned | NotExamined | AssertionError):
            messages.append(message)
            ours.send(reply(message))
    finally:
        ours.close()
        os.waitpid(pid, 0)
    if isinstance(message, AssertionError):
        raise message
    if isinstance(message, NotExamined):
        return Replayed(messages, obstacle=str(message))
    return Replayed(messages, message.value)


def _run(function: Callable[[ExaminerLink], object], channel: Channel) -> None:
    link = ExaminerLink()
    link.connect(channel)
    try:
        link.end(Returned(function(link)))
    except NotExamined as obstacle:
        link.end(obstacle)
    except BaseException:  # noqa: BLE001 - the fork must never return into pytest
        with contextlib.suppress(OSError):
            channel.send(AssertionError(traceback.format_exc()))
    finally:
        os._exit(1)


def is_untouched(endpoint: socket.socket) -> bool:
    """Return whether neither a connection nor any data has arrived at a socket."""
    readable, _, _ = select.select([endpoint], [], [], 0)
    return not readable
