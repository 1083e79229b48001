"""One of the two processes of ``engine.baseline``: it makes call sequences without faults, and reports what they do."""

import contextlib
import os
import signal
from dataclasses import dataclass, replace
from multiprocessing.connection import Connection

from fencepost.drivers.clock import START
from fencepost.engine.activity import ActivityMonitor
from fencepost.engine.clients import OpenErrors
from fencepost.engine.fork import confine_to
from fencepost.engine.normalization import normalize
from fencepost.engine.session import Session
from fencepost.engine.snapshots import Prefix, Snapshot
from fencepost.failpoints import on_blocked
from fencepost.model.base import Call, Ticket
from fencepost.storage.scratch import scratch_directory
from fencepost.target.target import Target

CALL_TIMEOUT_S = 20
FIRST_OPEN_TIMEOUT_S = 300  # it may run the migrations of a large project
MAX_WAITS = 5000  # sleeps take no time here, so a call that waits for another client would spin until its timeout
WARM_UP_OPENS = 2  # some libraries write their settings differently when they find an existing file


@dataclass(frozen=True)
class Query:
    """Asks for the ``PrefixOutcome`` of a prefix or, with ``probes``, for the observation after it."""

    prefix: Prefix
    probes: tuple[Call, ...] | None = None


@dataclass(frozen=True)
class Request:
    """A query, and the check that sends it."""

    sender_pid: int
    query: Query


@dataclass(frozen=True)
class Reply:
    sender_pid: int
    """The ``sender_pid`` of the request that this answers."""
    answer: object


@dataclass(frozen=True)
class PrefixOutcome:
    """What a prefix does in one process."""

    result: object
    """The result of its last call."""
    tickets: frozenset[Ticket]
    state_hash: int


@dataclass(frozen=True)
class Blocked:
    """The answer if a call keeps waiting for another client. The process exits after sending it."""


def serve(target: Target, clock_offset_s: float, pipe: Connection) -> None:
    """Answer requests until the pipe is closed."""
    signal.signal(signal.SIGALRM, signal.SIG_DFL)  # the alarm kills this process, even while it hangs in C
    with scratch_directory() as scratch:
        confine_to(scratch)
        signal.alarm(FIRST_OPEN_TIMEOUT_S)
        with Session(target, scratch, ActivityMonitor()) as session:
            session.clients.report_open_errors_as(OpenErrors.CONFIG_ERRORS)  # no faults are injected here
            _prepare_initial_snapshot(session, clock_offset_s)
            responder = _Responder(session, pipe)
            with contextlib.suppress(EOFError):
                while True:
                    signal.alarm(0)
                    request = pipe.recv()
                    signal.alarm(CALL_TIMEOUT_S)
                    responder.respond(request)


def _prepare_initial_snapshot(session: Session, clock_offset_s: float) -> None:
    session.snapshots.restore(Snapshot(time=START + clock_offset_s))
    for _ in range(WARM_UP_OPENS):
        session.clients.open()
        session.clients.close()
    initial = session.snapshots.take()
    if clock_offset_s:  # this is the second process
        initial = replace(initial, content=session.storage.with_shifted_ids(initial.content))
    session.snapshots.initial = initial


class _Responder:
    """Answers each query once, and from a cache after that: the checks ask many of the same queries."""

    def __init__(self, session: Session, pipe: Connection) -> None:
        self._session = session
        self._pipe = pipe
        self._answers: dict[Query, object] = {}

    def respond(self, request: Request) -> None:
        waits = 0

        def give_up_eventually() -> None:
            nonlocal waits
            waits += 1
            if waits > MAX_WAITS:
                self._pipe.send(Reply(request.sender_pid, Blocked()))
                os._exit(0)  # an exception could be swallowed by the very loop that waits

        query = request.query
        if query not in self._answers:
            with on_blocked(give_up_eventually):
                try:
                    self._answers[query] = self._answer(query)
                except Exception:  # noqa: BLE001 - a check may have crashed the shared server, so retry once
                    self._session.storage.wait_until_available()
                    self._answers[query] = self._answer(query)
        self._pipe.send(Reply(request.sender_pid, self._answers[query]))

    def _answer(self, query: Query) -> object:
        session = self._session
        was_cached = session.snapshots.is_cached(query.prefix)
        snapshot = session.snapshots.after(query.prefix)
        if query.probes is None:
            return self._outcome(snapshot)
        if was_cached:  # otherwise the calls were just made, and the storage is in that state already
            session.snapshots.restore(snapshot)
        if session.target.observer:
            return normalize(session.observer.observe_final())
        return tuple(session.invoker.call(probe).result for probe in query.probes)

    def _outcome(self, snapshot: Snapshot) -> PrefixOutcome:
        session = self._session
        elapsed_s = 0
        if session.target.options.wait_s is not None:  # only then does the time belong to the state
            elapsed_s = round(snapshot.time - session.snapshots.initial.time)
        objects = {ticket: normalize(value) for ticket, value in snapshot.tickets.items()}
        state = (session.storage.logical_content(snapshot.content), elapsed_s, objects)
        return PrefixOutcome(
            result=snapshot.operations[-1].result if snapshot.operations else None,
            tickets=frozenset(snapshot.tickets),
            state_hash=hash(repr(state)),
        )
