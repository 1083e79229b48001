"""Lets a replay reach the copy although its test forbids or fakes connections, as pytest-socket does.

Any other connection still meets the test's patches, since the application may depend on how they respond.
"""

import _socket
import socket
from typing import Any


def exempt_from_patches(path: str) -> None:
    """Only drivers that are written in Python need this. It cannot be undone, and the sandbox still applies."""
    real = next(each for each in _socket.socket.__subclasses__() if each.__module__ == "socket")
    _exempt_connect(real, path)
    if socket.socket is not real:
        _exempt_constructor(real)


def _exempt_connect(real: Any, path: str) -> None:
    patched = real.connect

    def connect(instance: Any, address: Any) -> Any:
        return _socket.socket.connect(instance, address) if address == path else patched(instance, address)

    if patched is not _socket.socket.connect:
        real.connect = connect


def _exempt_constructor(real: Any) -> None:
    """It is not known yet where a socket will connect. An event loop also needs a pair of them for itself."""
    patched = socket.socket

    class Socket(real):  # type: ignore[misc]  # the class is looked up at run time
        def __new__(cls, *arguments: Any, **options: Any) -> Any:
            family = arguments[0] if arguments else options.get("family")
            return super().__new__(cls) if family == socket.AF_UNIX else patched(*arguments, **options)

    socket.socket = Socket  # type: ignore[misc]  # the test has replaced it, too
