"""Injects faults into the system calls that a call uses for its files: one fails, or the process is killed there.

These faults can hit the middle of a COMMIT. The change must be there completely or not at all, and a call that returns
must have done what it says. Other processes must be able to continue, and so must this one once the disk works again.
What a power loss would undo is the subject of ``power_cut``.
"""

import contextlib
import math
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection, wait

from fencepost.base.errors import Unsupported
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.atomicity import (
    CONTINUE_PROBABILITY,
    FIRST_OPEN,
    CrashChecker,
    check_failed_call,
    parts_with_first_open,
    scenarios_with_first_open,
    start_trial,
)
from fencepost.gate.building_blocks.strace import require_strace, wait_for_detach, wait_for_strace
from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.fork import Fork
from fencepost.gate.results import SHORT, Priority
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.techniques.syscalls.injections import (
    Injection,
    error_was_injected,
    injecting,
    possible_injections,
    tracing,
)
from fencepost.gate.techniques.syscalls.streamed_trace import StreamedTrace, receive_event
from fencepost.gate.violations.problems import ProcessExited
from fencepost.gate.violations.violation import Violation
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.interception.tracing import append_fault, prepend_fault

MAX_SCENARIOS = 10
# The first scenario of a read has an empty storage, so it alone cannot show whether the call uses a file.
MIN_SCENARIOS = 2
# Each injection starts strace, which takes tens of milliseconds, so a check tries only this many.
INJECTIONS = 40
SHORT_INJECTIONS = 10
INJECTIONS_PER_CANCELLATION = 5

FAILED_SYSCALLS = Stat("system calls cut", plural="system call faults", singular="system call fault")


class Syscalls(ScenarioTechnique):
    name = "syscalls"
    summary = "Fails the file system calls of a call one at a time, or kills the process there."
    profile = Profile(runs_in_chaos=True, priorities={FIRST_OPEN: Priority.CHEAP})

    def parts(self, target: Target) -> Sequence[str]:
        return parts_with_first_open(target)

    def run(self, context: CheckContext) -> None:
        require_strace(context.target.storage)
        # The context multiplies this limit by the effort, so the minimum is divided by it first.
        limit = max(MAX_SCENARIOS, math.ceil(MIN_SCENARIOS / context.effort))
        with context.session:
            scenarios = list(scenarios_with_first_open(context, limit))
            if not scenarios:
                return  # the report says that no scenario reaches the operation
            if not _inject_at_random(context, scenarios, SHORT_INJECTIONS if context.part == SHORT else INJECTIONS):
                raise Unsupported("the call uses no file")

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        require_strace(context.target.storage)
        _inject_at_random(context, [scenario], INJECTIONS_PER_CANCELLATION)


def _inject_at_random(context: CheckContext, scenarios: Sequence[Scenario], limit: int) -> bool:
    """Trace each scenario, and try a sample of the possible faults. Return whether there were any."""
    with _TracedCaller(context, scenarios) as caller:
        possible: list[tuple[int, Injection]] = []
        for index in range(len(scenarios)):
            trace = caller.run_trial(index, injection=None)
            possible += [(index, injection) for injection in possible_injections(trace, context.session.directory)]
        chosen = context.random.sample(possible, min(len(possible), math.ceil(limit * context.effort)))
        for index, injection in chosen:
            trace = caller.run_trial(index, injection)
            if error_was_injected(trace) or caller.was_killed:
                context.count_fault(scenarios[index].call, FAILED_SYSCALLS)
    return bool(possible)


@dataclass(frozen=True)
class RunTrial:
    """Tells the traced process to make a call and check it. It responds with the same message if all is well."""

    scenario_index: int
    injection: Injection | None
    clients: tuple[int, ...]
    """The clients that make another call afterwards."""


class _TracedCaller(contextlib.ExitStack):
    """Runs trials in a fork under strace. The fork serves many trials, until it is killed."""

    def __init__(self, context: CheckContext, scenarios: Sequence[Scenario]) -> None:
        super().__init__()
        self._context = context
        self._scenarios = scenarios
        self._crash_checker = CrashChecker(context)
        self._trace_file = context.scratch / "trace"
        self._fork: Fork | None = None
        self._may_reuse_fork = True
        receiver, sender = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._event_receiver = self.enter_context(receiver)
        self._event_sender = self.enter_context(sender)

    @property
    def was_killed(self) -> bool:
        """Whether the last trial killed the fork."""
        return self._fork is None

    def run_trial(self, index: int, injection: Injection | None) -> str:
        """Make and check the call of the scenario with this index, and return its trace.

        If ``injection`` is None, the call runs without a fault, and the trace suits ``possible_injections``.
        """
        if self._fork is not None and self._may_reuse_fork:
            random_state = self._context.random.getstate()
            with contextlib.suppress(Violation):
                return self._attempt(index, injection)
            # An earlier trial in that fork may be the cause, so repeat this trial, and use only new forks from now on.
            self._may_reuse_fork = False
            self._context.random.setstate(random_state)
        if self._fork is not None:
            self._fork.kill()
            self._fork = None
        return self._attempt(index, injection)

    def _attempt(self, index: int, injection: Injection | None) -> str:
        context = self._context
        scenario = self._scenarios[index]
        continues = context.part == FIRST_OPEN or context.random.random() < CONTINUE_PROBABILITY
        remark = injection.description if injection else None
        trial = start_trial(context, scenario)  # the fork has its own trial; this one is used if the fork dies
        if self._fork is None:
            self._fork = self.enter_context(context.session.fork(self._serve))
        fork = self._fork

        fork.pipe.send(RunTrial(index, injection, clients=(FIRST_CLIENT, SECOND_CLIENT) if continues else ()))
        strace = injecting(fork, injection, self._trace_file) if injection else tracing(fork, self._trace_file)
        with strace:
            call_trace = self._follow_call(fork)
        if fork.receive() is None:  # the fork died, so check the trial here
            fork.kill()
            _note_fault(call_trace, injection)
            check_failed_call(trial, scenario, Operation(scenario.call, INDETERMINATE, trace=call_trace), remark=remark)
            if injection is None or not injection.kills:
                raise trial.violation(ProcessExited())
            self._crash_checker.check(trial)
            self._fork = None
        return self._trace_file.read_text()

    def _follow_call(self, fork: Fork) -> CallTrace:
        """Wait until the fork has ended its call or died, and return the trace of the call."""
        trace = CallTrace()
        while self._event_receiver in wait([self._event_receiver, fork.pipe]):  # the pipe is ready if the fork has died
            if not receive_event(self._event_receiver, trace):
                break
        return trace

    def _serve(self, pipe: Connection) -> None:
        """In the fork: run trials. A violation ends it, and is raised in the parent."""
        session = self._context.session
        session.tasks.stop_watching_threads()
        while True:
            order: RunTrial = pipe.recv()
            scenario = self._scenarios[order.scenario_index]
            trial = start_trial(self._context, scenario)
            if self._context.part != FIRST_OPEN:
                session.clients.open()

            wait_for_strace(pipe)
            call_trace = StreamedTrace(sender=self._event_sender)
            try:
                operation = trial.call(scenario.call, trace=call_trace)
            finally:  # an exception is written to the parent, and the fault must not hit that write
                call_trace.finish()
                wait_for_detach(pipe)

            remark = order.injection.description if order.injection else None
            _note_fault(call_trace, order.injection)
            check_failed_call(trial, scenario, operation, remark=remark)
            trial.check_recovery(order.clients)
            session.clients.close()
            pipe.send(order)


def _note_fault(trace: CallTrace, injection: Injection | None) -> None:
    if injection is None:
        return
    if injection.kills and trace.ended_ns is None:  # a call that has ended was missed by the kill
        append_fault(trace, Trigger.KILL, injection.description)
    elif not injection.kills:  # only strace knows when that happened
        prepend_fault(trace, Trigger.IO_ERROR, f"during this call, {injection.description}")
