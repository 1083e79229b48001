"""Makes the calls of a model on the target, and records their results."""

import itertools
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial

from fencepost.findings.traces import CallTrace
from fencepost.gate.engine.call_log import CallLog
from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S
from fencepost.gate.engine.clients import Clients
from fencepost.gate.engine.hangs import heartbeat
from fencepost.gate.engine.tasks import TaskRunner
from fencepost.gate.target.target import Target
from fencepost.gate.violations.timeline import CancelledCall
from fencepost.model.base import RESTART, WAIT, Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.interception.failpoints import begin_call, on_effect
from fencepost.storage.interception.tracing import Recording

STOPPED = "<stopped>"


def stopped_at_effect(call: Call, count: int) -> Call:
    """Return a step that makes a call, and ends it with an exception just before its effect after so many."""
    return Call(STOPPED, (call, count))


class _Stop(BaseException):
    """It is no ``Exception``, so that the code does not go on to its next item."""


class Invoker:
    """Turns a ``Call`` into an ``Operation``. An exception from the code under test is a result like any other."""

    def __init__(
        self, target: Target, address: Callable[[], str], clients: Clients, tasks: TaskRunner, call_log: CallLog
    ) -> None:
        self._target = target
        self._address = address
        self._clients = clients
        self._tasks = tasks
        self._call_log = call_log
        self._clock = target.instruments.clock

    def call(self, call: Call, client: int = 0, trace: CallTrace | None = None) -> Operation:
        """Make the call in the thread of the client. To have the trace of a call that may not return, pass one."""
        if call == RESTART:
            self._clients.restart()
            return Operation(call, None, client)
        if call.function == WAIT and self._target.recovered_parts:
            self._clients.open(client)  # after the wait, that would be a restart
        return self._clients.threads.run(client, partial(self.call_in_this_thread, call, client, trace))

    def call_in_this_thread(self, call: Call, client: int = 0, trace: CallTrace | None = None) -> Operation:
        """Make the call. The calling thread must be that of the client."""
        if call.function == STOPPED:
            return self._call_until_effect(*call.arguments, client=client)
        heartbeat()
        runs_in_task = isinstance(call, CancelledCall)  # then the ``TaskRunner`` advances the clock
        if not (self._target.traits.has_plain_calls or runs_in_task):
            self._clock.advance(TIME_BETWEEN_CALLS_S)
        if call.function == WAIT:
            with Recording(trace) if trace else nullcontext():  # a trace tells when the time passed within a race
                self._wait(*call.arguments)
            return Operation(call, None, client, trace=trace)
        begin_call()
        trace = trace or CallTrace()
        if isinstance(call, CancelledCall):
            return Operation(call, self._tasks.run_cancelled(call, client, trace), client, trace=trace)
        started = self._clock.now()
        with self._call_log.during(Operation(call, INDETERMINATE, client, trace=trace)), Recording(trace):
            result = self._clients.handles.call(call, client, self._call_log.tickets)
        self._clients.restarts.note_call()
        return Operation(call, result, client, trace=trace, seconds=max(0, round(self._clock.now() - started, 1)))

    def _call_until_effect(self, call: Call, count: int, *, client: int) -> Operation:
        points = itertools.count()  # one before and one after each effect

        def stop(_text: str) -> None:
            if next(points) >= 2 * count:
                raise _Stop

        with on_effect(stop):
            return self.call_in_this_thread(call, client)

    def _wait(self, seconds: float) -> None:
        self._clock.advance(seconds)
        if self._target.defines(WAIT):  # the check file ages its stored data itself
            self._clients.loops.resolve(self._target.module.wait(self._address(), seconds))
            self._clock.storage_lag_s += seconds
