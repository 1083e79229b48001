"""The connection from a replay to its examiner."""

import contextlib
import threading
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from posix import _exit, closerange  # tests may replace those of `os`
from typing import Any, NoReturn

from fencepost.base.call_sites import INSTALLED_PACKAGES
from fencepost.base.patching.attributes import hold_until_exit
from fencepost.base.private import UnsupportedRelease, patched_on_import
from fencepost.sandbox.tripwires import Tripwire
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import Blocked, BlockedImport, NotExamined, UnsupportedStack
from fencepost.web.data.project import PROJECT_DIRECTORY, is_library_file
from fencepost.web.data.units import Message
from fencepost.web.replay.messages import Crash, InjectedError, Keeping, Retrying, Taking

MAX_DESCRIPTOR = 4096

_IMPORT_SYSTEM = "<frozen importlib._bootstrap>"


class ExaminerLink:
    """The channel from a replay to its examiner.

    A checkpoint installs its hooks once, for all replays. Each replay then connects the link that they hold.
    """

    def __init__(self) -> None:
        self._channel: Channel | None = None
        self._tripwires: Sequence[Tripwire] = ()
        self._lock = threading.RLock()

    def connect(self, channel: Channel, tripwires: Sequence[Tripwire] = ()) -> None:
        self._channel = channel
        self._tripwires = tripwires

    def ask(self, message: object) -> Any:
        """Send a message, and wait until the examiner lets the replay continue. Outside of a replay, do nothing."""
        if self._channel is None:
            return None
        with self._lock:
            try:
                reply = self._channel.ask(message)
            except EOFError, OSError:
                _exit(1)
            if isinstance(reply, Crash):
                self.end(Crash())
            if isinstance(reply, InjectedError):
                raise reply
            return reply

    def on_import(self, name: str, install: Callable[[Any], None]) -> None:
        """Let ``install`` patch a module for the rest of this process, now or as soon as it is imported."""

        def patch(module: object) -> contextlib.nullcontext[None]:
            install(module)
            return contextlib.nullcontext()

        hold_until_exit(patched_on_import(name, patch, self.reject_release))

    def reject_release(self, error: UnsupportedRelease) -> NoReturn:
        """End the replay. An exception from an import would count as one of the application."""
        if self._channel is None:
            raise UnsupportedStack.of(error)
        self.end(UnsupportedStack.of(error))

    def block(self, action: str) -> NoReturn:
        """End the replay before it does harm."""
        if module := _module_being_imported():
            self.give_up(f"{action} while it imports {module}", BlockedImport)
        self.give_up(action, Blocked)

    def give_up(self, reason: str, kind: type[NotExamined] = NotExamined) -> NoReturn:
        """End the replay. The application could catch an exception, and try another way."""
        sites = sorted(request_stack(), key=lambda site: is_library_file(site.path))
        if sites:
            path = sites[0].path.rpartition(INSTALLED_PACKAGES)[2].removeprefix(f"{PROJECT_DIRECTORY}/")
            reason = f"{reason} ({path}:{sites[0].line})"
        if self._channel is None:
            raise kind(reason)
        self.end(kind(reason))

    def end(self, message: object) -> NoReturn:
        """Exit with a last message. When it arrives, the connections to the copy are closed already."""
        assert self._channel is not None  # only a replay may end
        try:
            with self._lock:
                for tripwire in self._tripwires:
                    if reason := tripwire.breach():
                        message = Blocked(reason)
                own = self._channel.fileno()
                closerange(0, own)
                closerange(own + 1, MAX_DESCRIPTOR)
                self._channel.send(message)
        finally:
            _exit(0)


@dataclass(frozen=True)
class RelayedBroker:
    """The ``Broker`` of a task in a replay. The examiner holds its messages, so that they outlast a crash."""

    link: ExaminerLink

    def take(self) -> Sequence[Message]:
        messages: Sequence[Message] = self.link.ask(Taking())
        return messages

    def keep(self, messages: Sequence[Message]) -> None:
        self.link.ask(Keeping(messages))

    def wait_for_retry(self, messages: Sequence[Message], *, is_delayed: bool) -> None:
        self.link.ask(Retrying(messages, is_delayed))


def _module_being_imported() -> str | None:
    """Return the name of the outermost module whose import is under way, if there is one."""
    name = None
    for frame, _ in traceback.walk_stack(None):
        caller = frame.f_back
        if frame.f_code.co_name == "<module>" and caller and caller.f_code.co_filename == _IMPORT_SYSTEM:
            name = frame.f_globals.get("__name__")
    return name
