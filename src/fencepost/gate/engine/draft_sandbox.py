"""Puts the processes that run a draft of ``fencepost try`` into a sandbox.

The user has not read the draft yet, and a function that it calls may delete real data. The engine makes such calls only
in forks and in the processes of a worker. If the policy asks for it, each of them enters the sandbox before its first
call, and can then reach only the storage. A process that is stopped says why in a notice, and exits.
"""

import contextlib
import gc
import io
import logging
import os
import socket
import tempfile
from collections.abc import Callable, Iterator, Sequence
from multiprocessing.connection import Connection
from pathlib import Path
from typing import NoReturn

from fencepost.base import notices
from fencepost.base.host.descriptors import open_descriptors
from fencepost.base.notices import Inbox, Topic
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.target.operations import RESERVED_NAMES
from fencepost.sandbox.audit import Sandbox
from fencepost.sandbox.descriptors import detach_descriptors, file_positions, is_permitted
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.tripwires import set_tripwires
from fencepost.storage.guard.addresses import Endpoint
from fencepost.storage.guard.rules import guard
from fencepost.storage.scratch import own_directories
from fencepost.storage.server_process import LOOPBACK
from fencepost.storage.sqlite.interceptor import SqliteInterceptor


class SandboxedCalls(ActivityMonitor):
    """The monitor of a fork that calls the functions of a draft. Creating it puts the fork into the sandbox.

    A stop is blamed on the operation that began last, or before that on ``function``. The stack would not tell, since
    an operation may leave its work to another thread, or to ``close``.
    """

    def __init__(self, function: str, pipe: Connection, sqlite: SqliteInterceptor) -> None:
        super().__init__()
        self._function = function
        logging.disable(logging.CRITICAL)  # a function must not be left out merely because it logs
        permit = _permit(own_directories())
        own = {pipe.fileno(), *(each for each in open_descriptors() if is_permitted(each, permit))}
        inherited = detach_descriptors(own, file_positions())
        self._buffered_files = _buffered_files()
        self._tripwires = set_tripwires(inherited, ignores_logs=False)
        self._take_breaches()  # what the import has left in a buffer does not count
        _enter(permit, self._stop, sqlite)

    @contextlib.contextmanager
    def running(self, call: str, *, on_reused_handle: bool = False) -> Iterator[None]:
        name, _, _ = call.partition("(")
        if name.isidentifier() and name not in RESERVED_NAMES:
            self._function = name
        try:
            with super().running(call, on_reused_handle=on_reused_handle):
                yield
        finally:
            if breaches := self._take_breaches():
                self._stop(breaches[0])

    def _take_breaches(self) -> list[str]:
        # A tripwire misses what stays in a buffer, but the gate would make enough calls to fill that.
        for file in self._buffered_files:
            with contextlib.suppress(OSError, ValueError):  # it is closed
                file.flush()
        return [action for tripwire in self._tripwires if (action := tripwire.breach())]

    def _stop(self, action: str) -> NoReturn:
        post_stop(self._function, action)
        os._exit(1)


def monitor_for_calls(function: str, pipe: Connection, sqlite: SqliteInterceptor) -> ActivityMonitor:
    """Return the monitor of a fork that is about to call ``function``. For a draft, enter the sandbox."""
    return SandboxedCalls(function, pipe, sqlite) if guard.policy.is_sandboxed else ActivityMonitor()


def post_stop(function: str, action: str) -> None:
    """Have a function left out of the draft."""
    notices.post(Topic.STOPPED, f"{os.urandom(8).hex()} {function} {action}")  # an inbox drops repeated texts


def take_stops(inbox: Inbox) -> dict[str, str]:
    """Return the functions that were stopped since the inbox was last read, each with what it was about to do."""
    stops: dict[str, str] = {}
    for notice in inbox.receive():
        if notice.topic is Topic.STOPPED:
            _, function, action = notice.text.split(" ", 2)
            stops.setdefault(function, action)
    return stops


def sandbox_worker(directories: Sequence[Path], sqlite: SqliteInterceptor) -> None:
    """Put a process into the sandbox before it imports the draft of a whole worker. A stop ends the run."""

    def stop(action: str) -> NoReturn:
        notices.post(Topic.REFUSED, f"the worker was stopped, because it {action}")
        os._exit(1)

    tempfile.tempdir = os.environ["TMPDIR"] = str(directories[0])
    _enter(_permit(directories), stop, sqlite)


def _enter(permit: Permit, stop: Callable[[str], NoReturn], sqlite: SqliteInterceptor) -> None:
    sqlite.on_connect = Sandbox(permit, stop).guard_attachments


def _permit(directories: Sequence[Path]) -> Permit:
    paths = [str(directory) for directory in directories]
    allowed = guard.policy.allowed
    return Permit(
        paths=[*paths, os.path.realpath(os.environ[notices.VARIABLE])],
        allows_address=_is_own_or_allowed,
        socket_paths=[*paths, *(each.host for each in allowed if each.is_unix)],
        uses_ip=guard.has_storage or bool(allowed),
        may_fork=True,
        may_have_server=guard.has_storage,
    )


def _is_own_or_allowed(address: object) -> bool:
    if isinstance(address, tuple):
        host = guard.name_of(os.fsdecode(address[0] or LOOPBACK))
        known_hosts = ("localhost", LOOPBACK, socket.gethostname(), *(each.host for each in guard.policy.allowed))
        if host not in known_hosts:  # check this first, because comparing endpoints resolves their names
            return False
        if not isinstance(address[1], int) or not address[1]:  # only a lookup
            return True
        endpoint = Endpoint(host, address[1])
    else:
        endpoint = Endpoint(str(address))
    return guard.is_own_or_allowed(guard.behind_proxy(endpoint))


def _buffered_files() -> list[io.IOBase]:
    return [each for each in gc.get_objects() if type(each) in (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)]
