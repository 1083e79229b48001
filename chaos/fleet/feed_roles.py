"""The event receiver as a system: a feed of events, and several receivers that apply them to one store.

Each receiver has its own port at the feed, which sends it one line at a time. The feed logs that line as a call, and
the ACK as its result. So the history has what the publisher was told, and not what the receiver believes.
"""

import asyncio
import re
import socket
import sqlite3
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from io import BufferedReader
from typing import Any

from chaos.fleet.auditor import auditor
from chaos.fleet.feed_replay import FeedReplay, delta_of
from chaos.fleet.member import OPENING, Member, Phase, begin_of
from chaos.fleet.supervisor import Fleet, Role
from chaos.fleet.system import System
from chaos.servers import HOST
from model.client import format_line
from model.operations import OPERATIONS

EVENTS_PER_S = 30
TIMEOUT_S = 1
"""Of a receiver. A slow feed exceeds it."""
MAX_SESSION_S = 1
POLL_S = 0.01
RESUME = re.compile(rb"RESUME (-1|[0-9]+)\n")


@contextmanager
def _roles(receivers: int) -> Iterator[Mapping[str, Role]]:
    hooks = list(dict.fromkeys(hook for name in ("consume_line", "receive") for hook in OPERATIONS[name].hooks))
    pauses = [begin_of("run_client"), *OPENING]
    with ExitStack() as sockets:
        names = [f"receiver-{number}" for number in range(1, receivers + 1)]
        listeners = {name: sockets.enter_context(socket.create_server((HOST, 0))) for name in names}
        roles = {"feed": Role(partial(_publish, listeners)), "auditor": auditor(_RecentRows())}
        yield roles | {name: Role(partial(_receive, listeners[name].getsockname()[1]), pauses, hooks) for name in names}


def _session_of(receiver: str) -> str:
    return f"{receiver}'s session"


def _receive(port: int, member: Member) -> None:
    """Call ``run_client`` over and over. It may fail only for a lock or for the network."""
    member.commits_as = _session_of(member.name)
    while member.works_in(Phase.RUNNING, Phase.DRAINING):
        member.invoke("run_client")
        with member.surviving_locks():
            try:
                result = asyncio.run(
                    member.program.run_client(str(member.database), HOST, port, TIMEOUT_S, member.reach)
                )
            except ConnectionError, TimeoutError:
                member.log("lost")
            else:
                member.log("return", result=list(result))
        member.rest(5 * POLL_S)


def _publish(listeners: Mapping[str, socket.socket], member: Member) -> None:
    feed = _Feed(member)
    for name, listener in listeners.items():
        threading.Thread(target=feed.serve, args=(_session_of(name), listener), daemon=True).start()
    while member.works_in(*Phase):
        if member.works_in(Phase.RUNNING):
            member.log("offer", id=member.slot.progress)
            member.slot.progress += 1
        member.rest(1 / EVENTS_PER_S)


class _Feed:
    def __init__(self, member: Member) -> None:
        self._member = member
        self._confirmed = -1
        """The last event that any receiver has said it has."""
        self._lock = threading.Lock()

    def serve(self, who: str, listener: socket.socket) -> None:
        """Hold one session after another. Each ends only when its receiver can commit nothing more for it."""
        while True:
            connection, _ = listener.accept()
            with connection, connection.makefile("rb") as answers, suppress(ConnectionError):
                self._hold_a_session(who, connection, answers)
            self._member.history.log("lost", who)

    def _hold_a_session(self, who: str, connection: socket.socket, answers: BufferedReader) -> None:
        member = self._member
        log = partial(member.history.log, who=who)
        greeting = answers.readline()
        if not greeting:
            return
        resume = RESUME.fullmatch(greeting)
        log("invoke", function="resume", arguments=[])
        log("return", result=int(resume[1]) if resume else greeting.decode(errors="replace"))
        seq = max(0, int(resume[1]) + 1 - member.random.choice([0, 0, 1, 3])) if resume else 0
        end = time.monotonic() + member.random.uniform(0, MAX_SESSION_S)
        while time.monotonic() < end and not member.shared.is_down:
            time.sleep(member.shared.delay_s)
            if seq >= member.slot.progress:
                member.rest(POLL_S)
                continue
            log("invoke", function="consume_line", arguments=[seq])
            connection.sendall(format_line(seq, delta_of(seq)))
            if not (answer := answers.readline()):
                return
            log("return", result=answer.decode(errors="replace"))
            self._confirm(seq)
            seq += 1

    def _confirm(self, seq: int) -> None:
        with self._lock:
            if seq <= self._confirmed:
                self._member.log("duplicate", id=seq)
            for each in range(self._confirmed + 1, seq + 1):  # the ACK of an earlier one may have died with its sender
                self._member.log("effect", id=each)
            self._confirmed = max(self._confirmed, seq)


class _RecentRows:
    """Reads the checkpoint, and the events that are new since the last audit."""

    def __init__(self) -> None:
        self._first = 0

    def __call__(self, con: sqlite3.Connection) -> dict[str, Any]:
        rows = {
            "checkpoint": con.execute("SELECT id, last, total FROM checkpoint").fetchall(),
            "first": self._first,
            "ledger": con.execute(
                "SELECT seq, delta FROM ledger WHERE seq >= ? ORDER BY seq", [self._first]
            ).fetchall(),
        }
        self._first = con.execute("SELECT coalesce(max(seq), -1) + 1 FROM ledger").fetchone()[0]
        return rows


def _all_rows(con: sqlite3.Connection) -> dict[str, Any]:
    return _RecentRows()(con)


def _backlog(fleet: Fleet, con: sqlite3.Connection) -> int:
    return int(fleet.slots["feed"].progress - 1 - con.execute("SELECT last FROM checkpoint").fetchone()[0])


FEED = System("events", _roles, _backlog, _all_rows, FeedReplay, immune_to=["skew"])  # it reads no clock
