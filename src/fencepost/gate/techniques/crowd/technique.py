"""Lets several real processes use one storage in rounds. In each round, all of them make a call at the same time.

The processes pause briefly at random failpoints, and now and then one is killed there. The calls of a round must be
linearizable. A *history* is a sequence of rounds that starts with a new storage. Each round is checked as soon as it
ends, so a long history is no harder to check than a short one.
"""

import asyncio
import contextlib
import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection

from fencepost.base.host.idle import real_sleep
from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.forked_calls import die_at, receive_operation, send_outcome
from fencepost.gate.building_blocks.rivals import have_overlapped
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.techniques.crowd.rounds import RoundDrawer
from fencepost.gate.violations.timeline import CancelledCall
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Call
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.interception.failpoints import Failpoint, at_failpoint

PARTS = ("1", "2", "3", "4")  # they differ only in their random choices
HISTORIES = 12
MAX_ROUNDS = 12
PROCESSES = 3
PAUSE_FAILPOINTS = 10  # a process pauses at one of its first failpoints; if it has fewer, it does not pause
KILL_PROBABILITY = 0.1
CANCEL_PROBABILITY = 0.5
GAP_BETWEEN_ROUNDS_S = 0.002  # on the target's clock; it covers the delay between the start of a round and its calls
MAX_POSSIBLE_STATES = 24  # with more possible states, the model allows almost any result, so end the history

# Labels for the report.
CLOSE_ACTIVITY = "close()"
ROUND_REMARK = "the following calls ran concurrently"
NO_OVERLAP = "no two calls ever ran at the same time"

CALLS = Stat("calls at the same time", plural="concurrent calls", singular="concurrent call")
KILLS = Stat("killed meanwhile", plural="kills")

PAUSE_S = 0.001  # long enough for another process to get in between
LOCK_TIMEOUT_MS = 50  # the process that holds a lock keeps running, so it is worth waiting for the lock


class Crowd(ScenarioTechnique):
    name = "crowd"
    summary = "Runs rounds of concurrent calls in several real processes, and kills some of them."
    profile = Profile(depends_on_timing=True, runs_in_chaos=True)

    def parts(self, target: Target) -> Sequence[str]:
        return [] if target.options.single_client else PARTS

    def run(self, context: CheckContext) -> None:
        with context.session, contextlib.closing(_Processes(context)) as processes:
            for number in range(round(HISTORIES * context.effort)):
                # Short histories come first, because their failures are easier to read.
                processes.run_history(rounds=1 + number % MAX_ROUNDS, never_opened=number % 2 == 1)
            for _ in range(HISTORIES):  # at a low effort, or on a single CPU, no calls may have overlapped so far
                if processes.have_overlapped:
                    break
                processes.run_history(rounds=MAX_ROUNDS)
            if not processes.have_overlapped:
                del context.stats[CALLS]
                context.coverage.limit = NO_OVERLAP

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        """Run one history. If the scenario's call is cancelled, cancel some calls of that operation in the same way."""
        cancelled = scenario.call if isinstance(scenario.call, CancelledCall) else None
        with contextlib.closing(_Processes(context, cancelled)) as processes:
            processes.run_history(rounds=math.ceil(MAX_ROUNDS * min(1, context.effort)))


@dataclass(frozen=True, kw_only=True)
class _MakeCall:
    """Tells a process to make a call."""

    call: Call
    tickets: Tickets
    time: float
    """The time on the target's clock when the round started. That clock keeps running during the round."""
    started_ns: int
    """The real time when the round started."""
    storage_lag_s: float
    """How far the storage's clock is behind the target's clock."""
    failpoint: int
    """The number of the failpoint at which the process pauses, or is killed if ``is_killed``."""
    is_killed: bool


@dataclass(frozen=True)
class _CloseHandle:
    """Tells a process that the history is over. It responds with the same message."""


def _serve(session: Session, pipe: Connection) -> None:
    """Run one process of the crowd: carry out orders until it is killed, or has a result that it cannot send."""
    session.activity.detach()
    target = session.target
    with target.instruments.watching(lock_timeout_ms=LOCK_TIMEOUT_MS, sql_follows_clock=target.depends_on_time):
        while True:
            order: _MakeCall | _CloseHandle = pipe.recv()
            if isinstance(order, _CloseHandle):
                session.clients.close()
                pipe.send(order)
                continue
            operation = _make_call(session, order, pipe)
            if not send_outcome(session, pipe, operation):
                return
            if operation.result is INDETERMINATE:  # keep the event loop running, for the cleanup of the cancelled task
                session.clients.loops.resolve(asyncio.to_thread(pipe.poll, None))


def _make_call(session: Session, order: _MakeCall, pipe: Connection) -> Operation:
    session.call_log.tickets = order.tickets
    session.clock.storage_lag_s = order.storage_lag_s
    session.clock.move_to(order.time)
    session.clock.run_since(order.started_ns)

    call = order.call
    if isinstance(call, CancelledCall):  # the cancellation must not hit ``open``, so open the handle first
        try:
            session.clients.open()
        except Violation:  # another process holds a lock, so make the call without the cancellation
            call = call.plain

    trace = CallTrace()

    def pause_or_die(failpoint: Failpoint) -> None:
        if order.is_killed:
            die_at(failpoint, pipe, trace)
        real_sleep(PAUSE_S)  # a skipped sleep would count as one of the call, whose next wait would look like polling

    with at_failpoint(order.failpoint, pause_or_die):
        return session.invoker.call(call, trace=trace)


class _Processes:
    """The processes of a crowd. They are started on demand, and replaced after they are killed."""

    def __init__(self, context: CheckContext, cancelled: CancelledCall | None = None) -> None:
        self._context = context
        self._session = context.session
        self._cancelled = cancelled
        self._forks: list[Fork] = []
        self.have_overlapped = False

    def close(self) -> None:
        while self._forks:
            self._forks.pop().kill()

    def run_history(self, rounds: int, *, never_opened: bool = False) -> None:
        """Run and check this many rounds. With ``never_opened``, the processes also race to create the storage."""
        session = self._session
        trial = Trial(session, never_opened=never_opened)
        session.storage.set_lock_timeout(session.directory, LOCK_TIMEOUT_MS)
        drawer = RoundDrawer(self._context, PROCESSES)
        rounds_left = rounds
        while rounds_left and trial.states and len(trial.states) <= MAX_POSSIBLE_STATES:
            calls = drawer.draw_round(trial.states)
            if not calls:
                break
            rounds_left -= 1
            if calls[0].function == WAIT:
                trial.call_and_check(calls[0])
            else:
                trial.remark(ROUND_REMARK)
                trial.check_overlapping(self._run_round(calls))

        self._close_handles()
        if never_opened:
            session.clients.open()  # every process may have been killed, or locked out, before it created the storage
        trial.check_final_state()
        # A history ends early if the model cannot decide, if too many states are possible, or if no call is allowed in
        # every possible state. A new history then runs the remaining rounds, so that timing does not decide how much
        # is checked. A history without a single round is not continued, because the recursion might never end.
        if 0 < rounds_left < rounds:
            self.run_history(rounds_left)

    def _close_handles(self) -> None:
        """End a history. If the processes may keep any state, kill them, so that the next history is independent."""
        if self._cancelled is not None or not self._context.target.traits.has_stateless_handles:
            self.close()
            return
        with self._session.activity.running(CLOSE_ACTIVITY):
            for fork in self._forks:
                fork.pipe.send(_CloseHandle())
                fork.receive()

    def _run_round(self, calls: Sequence[Call]) -> list[Operation]:
        session = self._session
        while len(self._forks) < PROCESSES:
            self._forks.append(session.fork(partial(_serve, session)))
        calls = [self._maybe_cancelled(call) for call in calls]
        forks = self._forks[: len(calls)]
        started_ns = session.clock.real_ns()
        now = session.clock.now()

        # The supervisor watches the round as a whole, since it cannot tell the processes apart.
        distinct_calls = dict.fromkeys(str(call) for call in calls)
        with session.activity.running(" or ".join(distinct_calls)):
            with session.storage.barrier(session.directory, len(calls)):
                for fork, call in zip(forks, calls, strict=True):
                    fork.pipe.send(self._order(call, now, started_ns))
            operations = [receive_operation(session, forks[client], call, client) for client, call in enumerate(calls)]
        killed = [fork for fork in forks if fork.has_exited]
        for fork in killed:
            fork.kill()  # wait until its locks are released
            self._forks.remove(fork)
        session.clock.advance((session.clock.real_ns() - started_ns) / 1e9 + GAP_BETWEEN_ROUNDS_S)
        session.storage.wait_until_idle(session.directory)

        self.have_overlapped |= have_overlapped(operations)
        self._context.stats[CALLS] += len(calls)
        self._context.stats[KILLS] += len(killed)
        if len(calls) > 1:
            self._context.coverage.disturbed.update(call.function for call in calls)
        return operations

    def _maybe_cancelled(self, call: Call) -> Call:
        cancelled = self._cancelled
        if cancelled and call.function == cancelled.function and self._context.random.random() < CANCEL_PROBABILITY:
            return CancelledCall(call, cancelled.cancellation)
        return call

    def _order(self, call: Call, now: float, started_ns: int) -> _MakeCall:
        random = self._context.random
        return _MakeCall(
            call=call,
            tickets=self._session.call_log.tickets,
            time=now,
            started_ns=started_ns,
            storage_lag_s=self._session.clock.storage_lag_s,
            failpoint=random.randrange(PAUSE_FAILPOINTS),
            is_killed=random.random() < KILL_PROBABILITY and self._cancelled is None,
        )
