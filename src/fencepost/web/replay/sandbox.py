"""Stops a replay before it writes a file, starts a process or connects to anything but the copy.

This guards against mistakes. An audit hook does not see what a C extension does by itself.
"""

import os
import sys
import tempfile
from collections.abc import Callable
from typing import Any, NoReturn

from fencepost.program.postgres_connect import Destination, intercept_connects
from fencepost.web.orms.base import Address

WRITES_FILES = "writes files"
STARTS_PROCESS = "starts a process"
CONNECTS = "opens a network connection"

_WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND
_FILE_EVENTS = frozenset({"os.remove", "os.rmdir", "os.truncate", "os.chmod", "os.chown", "os.utime", "shutil.rmtree"})
_TWO_FILE_EVENTS = frozenset({"os.rename", "os.link", "os.symlink"})
_PROCESS_EVENTS = frozenset({"subprocess.Popen", "os.system", "os.exec", "os.posix_spawn", "os.fork", "os.forkpty"})
_NETWORK_EVENTS = frozenset({"socket.sendto", "socket.getaddrinfo", "socket.gethostbyname"})


class Sandbox:
    """Once created, it stays in force for this process and its forks. Only ``scratch`` can be written."""

    def __init__(self, address: Address, scratch: str, give_up: Callable[[str], NoReturn]) -> None:
        self.allows_forks = False
        self._address = address
        self._scratch = scratch
        self._give_up = give_up
        sys.dont_write_bytecode = True
        tempfile.tempdir = scratch
        self._drivers = intercept_connects(self._check_postgres)
        self._drivers.__enter__()
        sys.addaudithook(self._audit)

    def _check_postgres(self, destination: Destination) -> None:
        address = self._address
        is_copy = destination.host == address.host or destination.socket_path == address.socket_path
        if not is_copy or destination.hostaddr or destination.service:
            self._give_up(CONNECTS)

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open":
            if arguments[2] & _WRITING_FLAGS:
                self._check_paths(arguments[0])
        elif event in _FILE_EVENTS or (event == "os.mkdir" and not os.path.isdir(arguments[0])):
            self._check_paths(arguments[0])
        elif event in _TWO_FILE_EVENTS:
            self._check_paths(*arguments[:2])
        elif event == "sqlite3.connect" and arguments[0] != ":memory:":
            self._check_paths(arguments[0])
        elif event in _PROCESS_EVENTS and not (event == "os.fork" and self.allows_forks):
            self._give_up(STARTS_PROCESS)
        elif event in _NETWORK_EVENTS or (event == "socket.connect" and arguments[1] != self._address.socket_path):
            self._give_up(CONNECTS)

    def _check_paths(self, *paths: Any) -> None:
        for path in paths:
            if isinstance(path, int):  # the descriptors that the test has opened are read-only by now
                continue
            real = os.path.realpath(os.fsdecode(path))
            if real != os.devnull and os.path.commonpath([real, self._scratch]) != self._scratch:
                self._give_up(WRITES_FILES)
