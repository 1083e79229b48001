"""Watches what a client says to a server of our own, whatever library it is: at the sockets of Python."""

import mmap
import select
import socket
import sys
from collections.abc import Callable
from typing import Any

from fencepost.errors import NoSystem
from fencepost.program.network import command, hang_up, sending

SENDS = _send, _ = socket.socket.send, socket.socket.sendall


class Watch:
    """``port``: that of the server. ``seen``: whether anything was sent to it by this process or a copy. ``sending``
    gets each packet, and says what is sent in its place. ``latest``: the line on which the system has asked last.
    ``loses``: whether the answer to that packet is not to arrive.
    """

    port, seen = 0, mmap.mmap(-1, 1)
    sending: Callable[[bytes], bytes]
    latest: Any = None
    loses = False
    asked = False  # whether it has asked something, and not just greeted the server


def answers(function: Any) -> bool:
    """Whether the server has a packet, or the client an answer, when this function returns."""
    hears = function.__name__ in ("recv", "recv_into") and _is_watched(getattr(function, "__self__", None))
    return Watch.asked and (hears or function in SENDS)


def say(line: socket.socket, data: bytes) -> None:
    """Send all of it, also on a line that does not wait."""
    while data:
        select.select([], [line], [])
        data = data[_send(line, data) :]


def _is_watched(line: Any) -> bool:
    try:
        return Watch.port > 0 and line.getpeername()[1:2] == (Watch.port,)  # some have no port
    except (AttributeError, OSError):  # it is no socket, or not connected
        return False


def _instead(line: socket.socket, packet: bytes) -> bool:
    """Whether it has sent this, or something else in its place. NoSystem if another Redis would get a command."""
    if not _is_watched(line):
        if Watch.port and command(packet):
            host, port, *_ = line.getpeername()
            raise NoSystem(f"it talks to the Redis server at {host}:{port}, and not to the URL that open gets")
        return False
    Watch.latest, Watch.loses, Watch.seen[:1] = line, False, b"\1"
    say(line, Watch.sending(packet))
    if Watch.loses:
        hang_up(line)
    if callable(profiler := sys.getprofile()):  # to whoever looks for functions in C that return, this is one
        sends = sys._getframe(1)  # noqa: SLF001 - there is no other way
        profiler(sends.f_back, "c_return", sends.f_locals["really"])  # type: ignore[arg-type]  # it has a caller
    return True


_always = sending(_instead)
_always.__enter__()
