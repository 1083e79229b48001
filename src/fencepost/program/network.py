"""What happens to a call on Redis, or to a task that waits for a server. A program that shows it brings this along.

It happens at the sockets of Python, whatever the client. A pipeline, a transaction and a script are one command each:
once it is sent, the kernel delivers all of it.
"""

import contextlib
import itertools
import select
import socket
import weakref
from collections.abc import Callable, Iterator
from functools import partialmethod
from typing import Any

from fencepost.program import tools
from fencepost.program.resp import commands, split
from fencepost.program.tools import Task, cancelled


@contextlib.contextmanager
def sending(instead: Callable[[socket.socket, bytes], object]) -> Iterator[None]:
    """Within the context, ``instead(line, packet)`` is asked before each packet: whether it has sent it itself.

    A client sends a large value in several pieces. They are held back until the packet ends with a whole command.
    """
    kind: Any = socket.socket
    originals = send, sendall, sendmsg = kind.send, kind.sendall, kind.sendmsg
    unfinished = weakref.WeakKeyDictionary[socket.socket, bytes]()

    def sends(line: socket.socket, really: Callable[..., Any], data: Any, *flags: int) -> Any:
        piece = bytes(data)
        packet = unfinished.pop(line, b"") + piece
        found, is_unfinished = split(packet)
        if is_unfinished:
            unfinished[line] = packet
        elif not instead(line, packet):
            if packet == piece and not found:  # not for Redis
                return really(line, data, *flags)
            send_all(line, packet, send)  # a partial send would leave a rest that begins inside a command
        return len(piece)

    kind.send, kind.sendall = partialmethod(sends, send), partialmethod(sends, sendall)
    kind.sendmsg = lambda line, parts, *more: sendmsg(line, parts, *more) if more else line.send(b"".join(parts))
    try:
        yield
    finally:
        kind.send, kind.sendall, kind.sendmsg = originals


def send_all(line: socket.socket, data: bytes, send: Callable[[socket.socket, bytes], int]) -> None:
    """Send all of it, also on a socket that does not block."""
    while data:
        try:
            data = data[send(line, data) :]
        except BlockingIOError:
            select.select([], [line], [])


def at_command(call: Callable[[], object], number: int, instead: Callable[[socket.socket, bytes], object]) -> None:
    """Make the call; ``instead`` is asked before its command of this number to Redis."""
    numbers = itertools.count(1)
    with sending(lambda line, packet: commands(packet) and next(numbers) == number and instead(line, packet)):
        call()


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Make the call; before its command of this number to Redis, make the other one."""
    at_command(call, number, lambda _line, _packet: other() and False)


killed, both_halfway = tools.using(before_statement)


def without_memory(call: Callable[[], object], number: int) -> None:
    """Make the call; from its command of this number on, the memory of Redis is full: it removes, but adds nothing."""
    with socket.create_connection(("127.0.0.1", 6379)) as line:

        def limit(size: int) -> None:
            line.sendall(b"CONFIG SET maxmemory %d\r\n" % size)
            line.recv(99)

        try:
            before_statement(call, number, lambda: limit(1))
        finally:
            limit(0)


while_written, while_read = without_memory, None  # no reader is in the way


def disconnected(call: Callable[[], object], number: int) -> None:
    """Make the call; before its command of this number, the connection to Redis breaks."""
    at_command(call, number, lambda line, _packet: line.shutdown(socket.SHUT_RDWR))


def unanswered(call: Callable[[], object], number: int) -> None:
    """Make the call; Redis gets its command of this number, but the connection breaks before the answer comes."""

    def sends(line: socket.socket, packet: bytes) -> bool:
        line.sendall(packet)
        hang_up(line)
        return True

    at_command(call, number, sends)


def hang_up(line: socket.socket) -> None:
    """Once the answer has come, which nobody gets."""
    if select.select([line], [], [], 5)[0]:  # a command may wait for ever
        line.recv(2**20)
    line.shutdown(socket.SHUT_RDWR)


async def cancelled_unanswered(call: Task, *moments: int, **options: Any) -> int:
    """As ``cancelled``, but the answer for which the task waits comes late."""
    import asyncio  # noqa: PLC0415 - it takes long, and few need it

    loop: Any = asyncio.get_running_loop()
    lines, timers = list[Any](), list[Any]()

    def go_on() -> None:
        for line in lines:
            line.resume_reading()

    async def hold_back() -> None:
        transports = dict(getattr(loop, "_transports", {}))  # that of uvloop has none
        for number in select.select([*transports], [], [], 0.05)[0]:  # here it has come
            lines.append(transports[number])
            transports[number].pause_reading()
        timers.append(loop.call_later(0.05, go_on))

    async def made() -> None:
        try:
            await call()
        finally:
            for timer in timers:
                timer.cancel()
            loop.call_later(1, go_on)

    return await cancelled(made, *moments, **options | {"other": hold_back})
