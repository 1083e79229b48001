"""Watches what a client says to a server of our own, whatever library it is: at the sockets of Python."""

import _socket
import mmap
import socket
import sys
from collections.abc import Callable
from typing import Any

from fencepost.guard.addresses import Endpoint
from fencepost.guard.rules import guard
from fencepost.program.network import hang_up, send_all, sending

SENDS = socket.socket.send, socket.socket.sendall


class Watch:
    """``server``: where it listens. ``seen``: whether anything was sent to it by this process or a copy. ``sending``
    gets each packet, and says what is sent in its place. ``latest``: the line on which the system has asked last.
    ``loses``: whether the answer to that packet is not to arrive.
    """

    server: Endpoint | None = None
    seen = mmap.mmap(-1, 1)
    sending: Callable[[bytes], bytes]
    latest: Any = None
    loses = False
    asked = False  # whether it has asked something, and not just greeted the server


def answers(function: Any) -> bool:
    """Whether the server has a packet, or the client an answer, when this function returns."""
    hears = function.__name__ in ("recv", "recv_into") and _is_watched(getattr(function, "__self__", None))
    return Watch.asked and (hears or function in SENDS)


def say(line: socket.socket, data: bytes) -> None:
    """Send all of it, unseen by this module and by the guard."""
    send_all(line, data, _socket.socket.send)


def _is_watched(line: Any) -> bool:
    try:
        peer = line.getpeername()
    except (AttributeError, OSError):  # it is no socket, or not connected
        return False
    return bool(Watch.server and isinstance(peer, tuple) and Watch.server.covers(Endpoint(*peer[:2])))


def _instead(line: socket.socket, packet: bytes) -> bool:
    """Whether it has sent this, or something else in its place. What goes to another server is left to the guard."""
    if not _is_watched(line):
        return False
    Watch.latest, Watch.loses, Watch.seen[:1] = line, False, b"\1"
    say(line, Watch.sending(packet))
    if Watch.loses:
        hang_up(line)
    if callable(profiler := sys.getprofile()):  # to whoever looks for functions in C that return, this is one
        sends = sys._getframe(1)  # noqa: SLF001 - there is no other way
        profiler(sends.f_back, "c_return", sends.f_locals["really"])  # type: ignore[arg-type]  # it has a caller
    return True


def _connect(line: socket.socket, address: Any) -> None:
    """A client that was given ``REDIS_URL`` during the import reaches the server of the current check."""
    if guard.import_storage and isinstance(address, tuple):
        storage = guard.redirection(Endpoint(*address[:2]), guard.import_storage.database)
        if storage and storage.port != address[1]:
            address = (address[0], storage.port, *address[2:])
    _really_connect(line, address)


_really_connect = socket.socket.connect
socket.socket.connect = _connect  # type: ignore[method-assign, assignment]
_always = sending(_instead)
_always.__enter__()
