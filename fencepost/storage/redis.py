"""Where a system keeps its state if that is Redis: each check has a server of its own.

Import this before the library under test: whatever client it uses, asynchronous or not, each packet with a command is a
place. What ends with a connection is not kept: subscriptions, ``WATCH``, and clients that wait.
"""

import atexit
import contextlib
import re
import socket
import sqlite3
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from random import Random
from typing import Any

import psutil

from fencepost.errors import NotHere
from fencepost.places import reach
from fencepost.program import network
from fencepost.storage import sockets
from fencepost.storage.own_server import Asked, given
from fencepost.storage.redis_server import GivenServer, Server

BLOCKS = re.compile(rb"B[LRZ]\w+|XREAD\w*")
BLOCKS_MS, TOGETHER_S = 10, 0.01
SAVE = """local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    found[#found + 1] = {key, math.max(redis.call('PEXPIRETIME', key), 0), redis.call('DUMP', key)}
end
return found"""

Image = Mapping[int, Sequence[Sequence[Any]]]
"""For each database its keys, each with the time when it ends, and its value as the server writes it down."""


def _hurried(data: bytes) -> bytes:
    """The same command with a short time-out, as nobody else can act meanwhile. A time-out of 0, for ever, stays."""
    words = data.split(b"\r\n")
    name, upper = words[2].upper(), [word.upper() for word in words]
    moment: float = BLOCKS_MS
    if name.startswith(b"X"):
        place = upper.index(b"BLOCK") + 2 if b"BLOCK" in upper else 0
    else:
        place, moment = 4 if name in (b"BLMPOP", b"BZMPOP") else len(words) - 2, BLOCKS_MS / 1000
    if place and float(words[place]):
        words[place] = str(moment).encode()
        words[place - 1] = b"$%d" % len(words[place])
    return b"\r\n".join(words)


class Redis:
    """As ``storage.Files``, which says what each method is for; here, a server holds the state."""

    answers, drivers = staticmethod(sockets.answers), ("redis",)
    closed_errors = (OSError, AttributeError)  # the second, if no socket was ever seen
    name, tools = "redis://127.0.0.1:6379/0", network
    """The address in the programs that are printed, and where they find their tools."""
    busy = "OOM command not allowed when used memory > 'maxmemory'"  # what it says if its memory is full

    def __init__(self) -> None:
        self.faults = {
            "the command is lost": lambda: sockets.Watch.latest.shutdown(socket.SHUT_RDWR),
            "the answer is lost": lambda: setattr(sockets.Watch, "loses", True),
            "the server closes the connection": self._end_session,
        }
        """What can happen to the line that was used last."""
        self.server: Any = None  # that of this process and of all that are copied from it, once something was loaded
        self.forgets_scripts = False
        """Whether the server knows no script any more when a situation begins, as after its restart."""
        self.is_ours = not given("redis")  # whether it may be killed, and its settings changed
        if not self.is_ours:
            self.remove()  # NoSystem if it cannot be used
            atexit.register(self._leave)

    def _sending(self, data: bytes) -> bytes:
        """Called before each packet that the system sends to its server; what it sends instead."""
        command = network.command(data)
        sockets.Watch.asked = bool(command) or (sockets.Watch.asked and data[:1] != b"*")  # the rest of a long one
        if not command:
            return data
        reach(Asked(b" ".join(data[:400].split(b"\r\n")[2::2]), errors="replace"))
        self.server.tell_time()
        return _hurried(data) if BLOCKS.fullmatch(command) else data

    def vary(self, chance: Random) -> None:
        """Choose whether the server forgets scripts."""
        self.forgets_scripts = self.is_ours and chance.random() < 0.5

    def path(self, _folder: Path) -> str:
        return f"redis://{self.server.host}:{self.server.port}/{self.server.database}"

    def environment(self, folder: Path) -> Mapping[str, str]:
        self.forgets_scripts = self.is_ours  # so a worker asks the same in each run
        return {"REDIS_URL": self.path(folder)}

    def save(self, _folder: Path) -> Image:
        self.server.tell_time()
        databases, ask = [self.server.database], self.server.con.ask
        if self.is_ours:
            databases = [int(number) for number in re.findall(rb"db(\d+):", ask(["INFO", "keyspace"])[0])]
        return {number: ask(["SELECT", number], ["EVAL", SAVE, 0])[1] for number in databases}

    def shift(self, seconds: float) -> bool:
        return self.is_ours and self.server.clock.shift(seconds)

    def rows(self, folder: Path) -> set[tuple[str, str]]:
        """A key that ends by itself has no word: it is never what is left."""
        keys = (each for keys in self.save(folder).values() for each in keys)
        return {(key.decode("latin1"), f"{'data' * (not ends)} 0{value.hex()}") for key, ends, value in keys}

    def content(self, image: Image) -> object:
        return {number: sorted(map(tuple, keys)) for number, keys in image.items()}

    def load(self, folder: Path, image: Image, **_: bool) -> None:
        if not self.server:
            self.server = Server(folder.parent / "server") if self.is_ours else GivenServer(takes=True)
            sockets.Watch.port, sockets.Watch.sending = self.server.port, self._sending
        self.server.tell_time()
        flush = "FLUSHALL" if self.is_ours else "FLUSHDB"
        commands: list[Sequence[object]] = [["SELECT", self.server.database], [flush]]
        commands += [["SCRIPT", "FLUSH"]] if self.forgets_scripts else []
        for number, keys in image.items():
            commands.append(["SELECT", number])
            commands += [["RESTORE", key, ends, value, "ABSTTL"] for key, ends, value in keys]
        sockets.Watch.seen[:1], self.heard = b"\0", self._heard(*commands)

    def _heard(self, *commands: Sequence[object]) -> int:
        """How often the server has heard something, once it has done this."""
        *_, told = self.server.con.ask(*commands, ["INFO", "stats"])
        return int(told.partition(b"total_reads_processed:")[2].split()[0])

    def _must_be_seen(self) -> None:
        """NotHere if somebody has asked the server since the last ``load``, and nobody at the sockets of Python."""
        if sockets.Watch.seen[:1] == b"\0" and self._heard() > self.heard + 1:
            raise NotHere("its client does not use the sockets of Python")

    @contextlib.contextmanager
    def locked(self, _folder: Path, *, writes: bool) -> Iterator[None]:
        """Nobody is in the way of others; but if he writes, the memory is full. That needs a server of our own."""
        if writes and not self.is_ours:
            raise sqlite3.OperationalError
        with contextlib.ExitStack() as stack:
            if writes:
                self.server.con.ask(["CONFIG", "SET", "maxmemory", 1])
                stack.callback(self.server.con.ask, ["CONFIG", "SET", "maxmemory", 0])
            yield
        self._must_be_seen()

    @contextlib.contextmanager
    def together(self, _folder: Path, count: int) -> Iterator[None]:
        """Begin so many calls within the context: what they write waits for its end."""
        if not self.is_ours:
            yield
            return
        ask = self.server.con.ask
        ask(["CLIENT", "PAUSE", 1000, "WRITE"])
        yield
        until = time.monotonic() + TOGETHER_S
        while time.monotonic() < until and b"blocked_clients:%d" % count not in ask(["INFO", "clients"])[0]:
            pass
        ask(["CLIENT", "UNPAUSE"])
        sockets.Watch.seen[:1] = b"\1"  # all may have been killed before they sent something

    def remove(self, _folder: Path | None = None) -> None:
        """A server of our own ends with the check; that of others must be free of its data."""
        if not self.is_ours:
            GivenServer().con.close()

    def _leave(self) -> None:
        """Nothing is left there once this process and all that it has started are gone."""
        for process in psutil.Process().children():
            process.kill()
            process.wait()
        GivenServer(ends=psutil.Process().pid).con.close()

    def settle(self, _folder: Path) -> None:
        """Once it has answered twice, it knows who is gone."""
        self._must_be_seen()
        for _ in range(2):
            self.server.con.ask(["PING"])

    def die(self) -> None:
        """It begins anew from its log: what was answered is there."""
        self.server.die()
        self.server.start()

    def _end_session(self) -> None:
        host, port = sockets.Watch.latest.getsockname()
        self.server.con.ask(["CLIENT", "KILL", "ADDR", f"{host}:{port}"])

    def recover(self) -> None:
        """It is there again."""
