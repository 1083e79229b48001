"""One of the two processes of ``baseline``: it makes call sequences without faults, and reports what they do."""

import contextlib
import functools
import itertools
import os
import signal
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from multiprocessing.connection import Connection
from typing import cast

from fencepost.base.errors import Unsupported
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.client_processes import Client, ClientProcesses, make_call
from fencepost.gate.engine.clients import OpenErrors
from fencepost.gate.engine.fork import confine_to
from fencepost.gate.engine.normalization import normalize
from fencepost.gate.engine.probes import Probes
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.snapshots import Prefix, Snapshot
from fencepost.gate.inference.imprints import Digest, Imprint, digests_of, imprint_of
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Ticket
from fencepost.model.clients import KILL, ClientCall, Script
from fencepost.model.history import Operation
from fencepost.storage.interception.failpoints import on_blocked
from fencepost.storage.parts import Part
from fencepost.storage.scratch import scratch_directory
from fencepost.storage.time.clock import START
from fencepost.storage.time.sleeps import MAX_EXACT_SLEEPS

CALL_TIMEOUT_S = 20
FIRST_OPEN_TIMEOUT_S = 300  # it may run the migrations of a large project
DIGEST_CACHE_SIZE = 16  # consecutive queries mostly start in the same state
MAX_WAITS = 5000  # sleeps take no time here, so a call that waits for another client would spin until its timeout
MAX_WAITS_IN_SCRIPT = MAX_EXACT_SLEEPS + 500  # a virtual day; here a wait is expected, and must not take long
WARM_UP_OPENS = 2  # some libraries write their settings differently when they find an existing file


@dataclass(frozen=True)
class Query:
    """Asks for the ``PrefixOutcome`` of a prefix or, with ``probes``, for the observation after it."""

    prefix: Prefix
    probes: Probes | None = None
    undone: Part | None = None
    """A part that is observed as it was before the last call."""
    keeps_handles: bool = False
    """Whether the prefix is a ``Script``. The result is then a list with that of each call."""
    repetition: int | None = None
    """Asks for the plain result of the last call, or the observation. Each number above 0 makes all calls anew."""


@dataclass(frozen=True)
class QueryMessage:
    """A query, and the check that sends it."""

    sender_pid: int
    query: Query


@dataclass(frozen=True)
class ResultMessage:
    sender_pid: int
    """The ``sender_pid`` of the request."""
    result: object


@dataclass(frozen=True)
class PrefixOutcome:
    """What a prefix does in one process."""

    result: object
    """The result of its last call."""
    tickets: frozenset[Ticket]
    state_hash: int
    imprint: Imprint
    effects: int


@dataclass(frozen=True)
class Waiting:
    """The result if a call keeps waiting for another client. The process exits after sending it."""


def serve(target: Target, clock_offset_s: float, pipe: Connection) -> None:
    """Respond to requests until the pipe is closed."""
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
    """Runs each query once, and caches its result: the checks ask many of the same queries."""

    def __init__(self, session: Session, pipe: Connection) -> None:
        self._session = session
        self._pipe = pipe
        self._results: dict[Query, object] = {}
        self._digests = functools.lru_cache(DIGEST_CACHE_SIZE)(self._compute_digests)

    def respond(self, request: QueryMessage) -> None:
        query = request.query
        if query not in self._results:
            with _giving_up_eventually(
                functools.partial(self._pipe.send, ResultMessage(request.sender_pid, Waiting()))
            ):
                try:
                    self._results[query] = self._run(query)
                except Exception:  # noqa: BLE001 - a check may have crashed the shared server, so retry once
                    self._session.storage.wait_until_available()
                    self._results[query] = self._run(query)
        self._pipe.send(ResultMessage(request.sender_pid, self._results[query]))

    def _run(self, query: Query) -> object:
        if query.keeps_handles:
            return _results_of_script(self._session, cast(Script, query.prefix))
        if query.repetition is not None:
            return self._sample(query)
        if query.probes is None:
            return self._outcome(query.prefix)
        session = self._session
        snapshot = session.snapshots.after(query.prefix)
        tickets = {**session.snapshots.after(query.probes.ticket_state).tickets, **snapshot.tickets}
        content = snapshot.content
        if query.undone:
            before = session.snapshots.after(query.prefix[:-1])
            try:
                content = session.storage.with_part_of(content, before.content, query.undone)
            except Unsupported:
                return None
        session.snapshots.restore(replace(snapshot, content=content, tickets=tickets))
        return session.observer.observe_final(query.probes)

    def _sample(self, query: Query) -> object:
        snapshots = self._session.snapshots
        snapshot = self._anew(query.prefix) if query.repetition else snapshots.after(query.prefix)
        if query.probes is None:
            return snapshot.operations[-1].result
        snapshots.restore(snapshot)
        return self._session.observer.observe_final(query.probes)

    def _anew(self, prefix: Prefix) -> Snapshot:
        """Return the snapshot after a prefix without using the cache, so that it has other random ids."""
        session = self._session
        snapshot = session.snapshots.initial
        for call in prefix:
            session.snapshots.restore(snapshot)
            if session.call_log.has_tickets_for(call):
                session.call_log.completed.append(session.invoker.call(call))
            snapshot = session.snapshots.take()
        return snapshot

    def _outcome(self, prefix: Prefix) -> PrefixOutcome:
        session = self._session
        before = self._digests(prefix[:-1])
        after = self._digests(prefix)
        snapshot = session.snapshots.after(prefix)
        elapsed_s = 0
        if session.target.options.wait_s is not None:  # only then does the time belong to the state
            elapsed_s = round(snapshot.time - session.snapshots.initial.time)
        objects = {ticket: normalize(value) for ticket, value in snapshot.tickets.items()}
        last = snapshot.operations[-1] if snapshot.operations else None
        return PrefixOutcome(
            result=last.result if last else None,
            tickets=frozenset(snapshot.tickets),
            state_hash=hash((frozenset(after.items()), elapsed_s, repr(objects))),
            imprint=imprint_of(before, after, last.trace if last else None),
            effects=len(last.trace.effects) if last and last.trace else 0,
        )

    def _compute_digests(self, prefix: Prefix) -> dict[Part, Digest]:
        session = self._session
        return digests_of(session.storage.logical_content(session.snapshots.after(prefix).content))


def _results_of_script(session: Session, script: Script) -> list[object]:
    session.snapshots.restore(session.snapshots.initial)
    results = []
    with ClientProcesses(session) as processes:
        for call in script:
            signal.alarm(CALL_TIMEOUT_S)  # for each call, since several of them may wait
            if call.function in (KILL, WAIT):
                results.append(processes.call(call).result)
                continue
            response = processes.run(call.client, functools.partial(_call_or_give_up, call))
            if response is None:
                os._exit(0)  # as if this process had made the call
            if isinstance(response, Waiting):
                processes.kill(call.client)
            results.append(response if isinstance(response, Waiting) else response.result)
    return results


def _call_or_give_up(call: ClientCall, client: Client) -> Operation:
    with _giving_up_eventually(functools.partial(client.pipe.send, Waiting()), MAX_WAITS_IN_SCRIPT):
        return replace(make_call(call, client), trace=None)


def _giving_up_eventually(report: Callable[[], object], max_waits: int = MAX_WAITS) -> AbstractContextManager[None]:
    """Return a context in which this process reports a call that keeps waiting, and then exits."""
    waits = itertools.count()

    def count_wait() -> None:
        if next(waits) >= max_waits:
            report()
            os._exit(0)  # an exception could be swallowed by the very loop that waits

    return on_blocked(count_wait)
