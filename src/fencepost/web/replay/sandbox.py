"""The sandbox of a replay. In front of it, ``files`` redirects most writes to a private copy."""

import _socket
import _sqlite3
import functools
import os
import socket
import sqlite3
import tempfile
from typing import Any

from fencepost.base.heap import patch_all_modules
from fencepost.base.patching.attributes import hold_until_exit, patch_permanently
from fencepost.base.private import patched_on_import
from fencepost.drivers.postgres import Destination, intercept_connects
from fencepost.sandbox.audit import Sandbox
from fencepost.sandbox.descriptors import address_text
from fencepost.sandbox.permit import Permit
from fencepost.web.adapters.orms.base import Address
from fencepost.web.replay.hosts import answer_own_name
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.machine import answer_without_programs


class ReplaySandbox(Sandbox):
    """A sandbox in which only ``scratch`` can be written, and only the copy at ``address`` can be reached."""

    def __init__(self, address: Address, scratch: str, link: ExaminerLink) -> None:
        self._address = address
        tempfile.tempdir = os.environ["TMPDIR"] = scratch
        on_import = functools.partial(patched_on_import, report=link.reject_release)
        hold_until_exit(intercept_connects(self._check_postgres, on_import))
        permit = Permit(
            paths=[scratch], allows_address=lambda each: each == address.socket_path, socket_paths=[address.host]
        )
        super().__init__(permit, link.block)
        # Each call reads the whole heap, so make only one.
        patch_all_modules(self._guard_for_sqlite() | answer_own_name() | answer_without_programs())

    def _guard_for_sqlite(self) -> dict[object, object]:
        """Return the replacement of ``connect``. A database in memory is allowed, but it could attach a real one."""
        connect = _sqlite3.connect

        @functools.wraps(connect)
        def guarded(*arguments: Any, **options: Any) -> sqlite3.Connection:
            connection: sqlite3.Connection = connect(*arguments, **options)
            self.guard_attachments(connection)
            return connection

        return {connect: guarded}

    def _check_postgres(self, destination: Destination) -> None:
        address = self._address
        is_proxy = destination.host == address.host or destination.socket_path == address.socket_path
        if not is_proxy or destination.hostaddr or destination.service:
            server = destination.hostaddr or destination.host or destination.socket_path or "the default address"
            self._block(f"connects to PostgreSQL at {address_text((server, destination.port))}")
        if destination.database != address.database:  # the server may be the user's
            self._block(f"connects to the database {destination.database}, which is not Fencepost's copy")


def exempt_from_patches(path: str) -> None:
    """Let a replay reach the copy although its test forbids or fakes connections, as pytest-socket does.

    Only drivers that are written in Python need this. Any other connection still meets the test's patches, since the
    application may depend on how they respond. This cannot be undone, and the sandbox still applies.
    """
    real = next(each for each in _socket.socket.__subclasses__() if each.__module__ == "socket")
    _exempt_connect(real, path)
    if socket.socket is not real:
        _exempt_constructor(real)


def _exempt_connect(real: Any, path: str) -> None:
    patched = real.connect

    def connect(instance: Any, address: Any) -> Any:
        return _socket.socket.connect(instance, address) if address == path else patched(instance, address)

    if patched is not _socket.socket.connect:
        patch_permanently(real, "connect", connect)


def _exempt_constructor(real: Any) -> None:
    """Make all Unix sockets real ones.

    It is not known yet where a socket will connect. An event loop also needs a pair of them for itself.
    """
    patched = socket.socket

    class Socket(real):  # type: ignore[misc]  # the class is looked up at run time
        def __new__(cls, *arguments: Any, **options: Any) -> Any:
            family = arguments[0] if arguments else options.get("family")
            return super().__new__(cls) if family == socket.AF_UNIX else patched(*arguments, **options)

    patch_permanently(socket, "socket", Socket)  # the test has replaced it, too
