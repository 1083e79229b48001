"""Where a system keeps its state if that is Redis: each check has a server of its own.

Import this before the library under test: whatever client it uses, asynchronous or not, each packet with a command is a
place. What ends with a connection is not kept: subscriptions, ``WATCH``, and clients that wait.
"""

import contextlib
import re
import socket
import sqlite3
import sys
import time
import weakref
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from random import Random
from typing import Any

from fencepost.drivers import redis as sockets
from fencepost.errors import Unsupported
from fencepost.failpoints import reach
from fencepost.guard.addresses import Endpoint, ServerKind
from fencepost.guard.rules import guard
from fencepost.notices import Topic, post
from fencepost.program import network, resp
from fencepost.storage.files import require_small, until_the_end
from fencepost.storage.own_server import Asked, given
from fencepost.storage.redis_given import BorrowedDatabase, GivenServer
from fencepost.storage.redis_server import Server

TIMEOUT_FIRST = (b"BLMPOP", b"BZMPOP")
TIMEOUT_LAST = (b"BLPOP", b"BRPOP", b"BRPOPLPUSH", b"BLMOVE", b"BZPOPMIN", b"BZPOPMAX")
PLACE_WIDTH = 400
STATISTICS = ("INFO", "stats")
BLOCKS_MS, TOGETHER_S = 10, 0.01
SAVE = """local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    found[#found + 1] = {key, math.max(redis.call('PEXPIRETIME', key), 0), redis.call('DUMP', key)}
end
return found"""

Image = Mapping[int, Sequence[Sequence[Any]]]
"""For each database its keys, each with the time when it ends, and its value as the server writes it down."""


def _hurried(packet: bytes) -> bytes:
    """The same commands with short timeouts, as nobody else can act meanwhile. A timeout of 0, for ever, stays."""
    found, _ = resp.split(packet)
    for words in found:
        index = _timeout_index(words)
        if index and not re.fullmatch(rb"0*\.?0*", words[index]):
            is_in_ms = words[0].upper().startswith(b"X")
            words[index] = str(BLOCKS_MS if is_in_ms else BLOCKS_MS / 1000).encode()
    return b"".join(map(resp.packed, found))


def _timeout_index(words: Sequence[bytes]) -> int | None:
    """Which word of a blocking command is its timeout; None for other commands."""
    name = words[0].upper()
    if name in TIMEOUT_FIRST and len(words) > 1:
        return 1
    if name in TIMEOUT_LAST:
        return len(words) - 1
    if name in (b"XREAD", b"XREADGROUP"):
        # A group, a consumer or a stream may be called "block", too.
        first_option = 4 if name == b"XREADGROUP" else 1  # after GROUP <group> <consumer>
        for index in range(first_option, len(words) - 1):
            if words[index].upper() == b"STREAMS":
                break
            if words[index].upper() == b"BLOCK":
                return index + 1
    return None


def _client_without_sockets() -> str:
    """The likely name of a client that has reached the server without Python's sockets."""
    known = {"glide": "valkey-glide", "glide_sync": "valkey-glide", "uvloop": "a Redis client on uvloop"}
    return next((name for module, name in known.items() if module in sys.modules), "this Redis client")


class Redis:
    """As ``storage.Files``, which says what each method is for; here, a server holds the state."""

    answers, drivers = staticmethod(sockets.answers), ("redis",)
    kind = ServerKind.REDIS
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
        url = given(ServerKind.REDIS)
        self.given = GivenServer(url) if url else None
        self.is_ours = not self.given  # whether it may be killed, and its settings changed
        self.forgets_scripts = self.is_ours  # unless it is varied: so a whole worker asks the same in each run
        """Whether the server knows no script any more when a situation begins, as after its restart."""
        if self.given:
            until_the_end.callback(self.given.close)
        self.imported: Image = {}  # what the import of the file has stored
        self._selected = weakref.WeakSet[socket.socket]()  # connections that have selected the borrowed database

    def _sending(self, packet: bytes) -> bytes:
        """Called before each packet that the system sends to its server; what it sends instead."""
        if self.given:
            packet = self._confined(packet)
        found = resp.commands(packet)
        sockets.Watch.asked = bool(found)
        if not found:
            return packet
        reach(Asked(b" ".join(word[:PLACE_WIDTH] for words in found for word in words)[:PLACE_WIDTH], errors="replace"))
        self.server.tell_time()
        return _hurried(packet)

    def _confined(self, packet: bytes) -> bytes:
        """On the user's server, refuse commands for any database but the borrowed one."""
        line = sockets.Watch.latest
        own = self.server.url
        found, _ = resp.split(packet)
        for words in found:
            name = words[0].upper()
            if name == b"SELECT":
                database = words[-1].decode(errors="replace")
                if database != own.database and not guard.redirection(own.endpoint, database):
                    guard.refuse_database(self.kind, own.endpoint, database)
                words[-1] = own.database.encode()
                self._selected.add(line)
            elif name in (b"FLUSHALL", b"SWAPDB"):
                guard.refuse_database(self.kind, own.endpoint, f"0 to 15 ({name.decode()})")
            elif name not in resp.GREETINGS and line not in self._selected:
                guard.refuse_database(self.kind, own.endpoint, "0")
        return b"".join(map(resp.packed, found)) or packet

    def vary(self, chance: Random) -> None:
        """Choose whether the server forgets scripts."""
        self.forgets_scripts = self.is_ours and chance.random() < 0.5

    def path(self, _folder: Path) -> str:
        return str(self.server.url.text)

    def keep_imported(self, folder: Path) -> None:
        """Each check then gets a server or a database of its own. Ours stays up, so that nobody else gets its port."""
        self.imported = self.save(folder)
        self.forgets_scripts = False
        if self.given:
            self.server.give_back()
            self._selected.clear()
        else:
            self._import_server = self.server
        self.server = sockets.Watch.server = None

    def wait_for_locks(self, folder: Path, timeout_ms: int) -> None:
        """Redis has no locks."""

    def save(self, _folder: Path) -> Image:
        """Database 0 stands for the one in the URL, whatever its number is. It is there even if it is empty."""
        self.server.tell_time()
        ask = self.server.con.ask
        numbers = {0: int(self.server.url.database)}
        if self.is_ours:
            numbers |= {int(each): int(each) for each in re.findall(rb"db(\d+):", ask(["INFO", "keyspace"])[0])}
        image = {name: ask(["SELECT", number], ["EVAL", SAVE, 0])[1] for name, number in numbers.items()}
        require_small(sum(len(key) + len(value) for keys in image.values() for key, _, value in keys))
        return image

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
            self.server = BorrowedDatabase(self.given) if self.given else Server(folder.parent / "server")
            sockets.Watch.server = self.server.url.endpoint
            sockets.Watch.sending = self._sending
            guard.use(self.server.url, owns_server=self.is_ours)
        self.server.tell_time()
        self.server.flush()
        commands: list[Sequence[object]] = []
        commands += [["SCRIPT", "FLUSH"]] if self.forgets_scripts else []
        for number, keys in (image or self.imported).items():
            commands.append(["SELECT", number or self.server.url.database])
            commands += [["RESTORE", key, ends, value, "ABSTTL"] for key, ends, value in keys]
        sockets.Watch.seen[:1], self.heard = b"\0", self._heard(*commands)

    def _heard(self, *commands: Sequence[object]) -> int:
        """How many bytes the server has received, once it has done this."""
        *_, told = self.server.con.ask(*commands, STATISTICS)
        return int(told.partition(b"total_net_input_bytes:")[2].split()[0])

    def _must_be_seen(self) -> None:
        """Unsupported if somebody has asked the server since the last ``load``, and nobody at the sockets of Python."""
        if sockets.Watch.seen[:1] == b"\0" and self._heard() > self.heard + len(resp.packed(STATISTICS)):
            if self.is_ours:  # on the user's server, it may have been another check
                post(Topic.UNSEEN_DRIVER, _client_without_sockets())
            raise Unsupported("its client does not use the sockets of Python")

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

    def remove(self, _folder: Path) -> None:
        """A server of our own ends with the check; that of others must be free of its data."""
        if self.given:
            self.given.give_back()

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
        """Raises ConnectionError if there is no connection to close."""
        ask = self.server.con.ask
        address = Endpoint(*sockets.Watch.latest.getsockname()[:2])
        sockets.Watch.seen[:1] = b"\1"  # the bytes that follow are ours, and must not be taken for an unseen client's
        (closed,) = ask(["CLIENT", "KILL", "ADDR", address])
        if not closed and self.given:  # behind a forwarded port, the server sees other addresses than its clients have
            (clients,) = ask(["CLIENT", "LIST"])
            ours = re.findall(rb"^id=(\d+) .* db=%s " % self.server.url.database.encode(), clients, re.MULTILINE)
            closed = sum(ask(*(["CLIENT", "KILL", "ID", each, "SKIPME", "yes"] for each in ours)))
        if not closed:
            raise ConnectionError("the server has no such connection")

    def recover(self) -> None:
        """It is there again."""
