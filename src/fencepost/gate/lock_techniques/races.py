"""``interleave`` for a lock: two clients, of which one may hold it, make a call at the same time."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from types import FrameType

from fencepost.base.call_sites import is_under_test
from fencepost.gate.engine.client_processes import Client, as_made_by
from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.process_host import PipeLink, ProcessHost
from fencepost.gate.explored import ExploredRace, digest_of
from fencepost.gate.lock_techniques.scripts import Start, calls_in, model_of, probes, starts, wait_of
from fencepost.gate.lock_techniques.trials import scenarios, trial_after, with_fewest_probes
from fencepost.gate.reproducer.turns import turns_of
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.interleave.actors import ActorLog, Caller
from fencepost.gate.techniques.interleave.findings import new_independence
from fencepost.gate.techniques.interleave.technique import SCHEDULES_PER_SEQUENCE, Interleave, budget
from fencepost.gate.techniques.interleave.trials import SCHEDULES, actor_logs, raise_actors_error, was_call_intercepted
from fencepost.gate.violations.faults import Scheduled
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT
from fencepost.model.clients import ClientCall, Script
from fencepost.program.clock_loops import is_in_waiting_loop
from fencepost.schedules.actor import Actor, Backend
from fencepost.schedules.executions import Execution, Inconclusive
from fencepost.schedules.footprints import OPAQUE
from fencepost.schedules.recall import Recall
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import Search, with_restarts
from fencepost.schedules.strategies import Chooser, replay

RACERS = (FIRST_CLIENT, SECOND_CLIENT)


@dataclass(frozen=True)
class _Race:
    start: Start
    call: ClientCall
    rivals: Script

    @property
    def lets_time_pass(self) -> bool:
        return self.rivals[0].function == WAIT


class InterleaveHolders(Technique):
    name = Interleave.name
    summary = Interleave.summary
    profile = Profile(needs_exploration=False, runs_in_chaos=True)

    def parts(self, target: Target) -> Sequence[str]:
        return target.model.operations

    def run(self, context: CheckContext) -> None:
        with context.session as session:
            session.backends()  # before any client is forked
            for race in scenarios(context, list(_races(context.target, context.part))):
                try:
                    _Explorer(context, race).explore()
                except Inconclusive as reason:
                    context.coverage.limit = str(reason)


def _races(target: Target, operation: str) -> Iterator[_Race]:
    model = model_of(target)
    acquire = model.lock.acquire
    # A file with a ``wait`` function ages its stored data, but not what a call has read.
    wait_s = None if target.defines(WAIT) else target.options.wait_s
    for start in starts(target):
        for call in calls_in(model, start, operation, FIRST_CLIENT):
            for other in model.operations:
                for rival in calls_in(model, start, other, SECOND_CLIENT):
                    yield _Race(start, call, (rival,))
            # No code can prevent a lease from expiring just after it was granted, so ``acquire`` is left out.
            if wait_s and start.script[-1:] == (ClientCall(acquire, FIRST_CLIENT),) and call.plain != acquire:
                yield _Race(start, call, (wait_of(wait_s, SECOND_CLIENT), ClientCall(acquire, SECOND_CLIENT)))


class _Explorer:
    """Runs the schedules of one race."""

    def __init__(self, context: CheckContext, race: _Race) -> None:
        self._context = context
        self._race = race
        self._probes = probes(model_of(context.target), RACERS)
        self._latest: Execution | None = None
        """The execution of the latest trial, if that has got so far."""
        operations = [tuple(call.function for call in calls) for calls in [(race.call,), race.rivals]]
        self._explored = ExploredRace(
            workload=tuple(sorted(operations)), scenario=digest_of(race.start.script, race.call)
        )

    def explore(self) -> None:
        try:
            with_restarts(self._search, start_over=lambda: None)  # each search has its own recall
        except Violation as violation:
            raise self._with_fewest_probes(violation) from None
        self._context.coverage.explored.append(self._explored)

    def _search(self) -> None:
        context = self._context
        run = Recall().around(self._run_past_accepted)
        search = Search(run, new_independence(), budget=budget(context, SCHEDULES_PER_SEQUENCE))
        for execution in search:
            if not execution.is_recalled:
                # A call that cannot be paused still falls into the middle of its rival.
                context.count_fault(self._race.call, SCHEDULES, during_call=was_call_intercepted(execution))
                self._explored.add(execution)
        self._explored.claim(search.coverage)

    def _with_fewest_probes(self, violation: Violation) -> Violation:
        schedule = self._latest.schedule if self._latest else ()
        with contextlib.suppress(Inconclusive):
            return with_fewest_probes(lambda fewer: self._run(replay(schedule), fewer), self._probes, violation)
        return violation

    def _run_past_accepted(self, choose: Chooser) -> Execution:
        """An accepted violation counts as a pass, so that the search does not end at it."""
        try:
            return self._run(choose, self._probes)
        except Violation as violation:
            if self._latest is None or not self._context.pass_over(violation):
                raise
            return self._latest

    def _run(self, choose: Chooser, probes: Script) -> Execution:
        session = self._context.session
        race = self._race
        self._latest = None
        with trial_after(session, race.start.script) as trial:
            hosts = []
            for client, calls in zip(RACERS, [(race.call,), race.rivals], strict=True):
                trial.open(client)
                action = partial(_act, race, calls)
                hosts.append(_RunningHost(trial.processes.fork_of(client), action))
            execution = self._latest = Scheduler().run(hosts, choose)
            trial.processes.settle()
            raise_actors_error(trial, execution)
            if execution.deadlocked:
                raise Inconclusive("a call waits for a lock that another handle holds")
            operation, *rivals = (each for log in actor_logs(execution) for each in log.operations)
            trial.check_race(FaultEvent(self._fault_of(execution), operation, tuple(rivals)))
            trial.follow(probes)
        return execution

    def _fault_of(self, execution: Execution) -> Scheduled:
        turns = turns_of(execution, self._context.session.storage.kind)
        if self._race.lets_time_pass:  # here, the time of a pause must count
            return Scheduled(turns)
        logs = zip(RACERS, actor_logs(execution), strict=True)
        return Scheduled(turns, with_deadline=frozenset(client for client, log in logs if log.has_deadline))


class _RunningHost(ProcessHost):
    """The process of a client, which was there before the execution and outlives it."""

    def __init__(self, fork: Fork, action: partial[bool]) -> None:
        super().__init__(action)
        self._fork = fork

    def prepare(self, number: int, backends: Sequence[Backend]) -> None:  # noqa: ARG002 - the process has its own
        self._fork.pipe.send(self._function)

    def join(self) -> None:
        if not self._fork.pipe.closed:  # otherwise, the actor was abandoned
            self._fork.receive()


def _act(race: _Race, calls: Script, client: Client) -> bool:
    """In the client's process: make these calls as an actor of the scheduler."""
    number = calls[0].client
    plain_calls = tuple(call.plain for call in calls)
    caller = Caller(client.session, number, plain_calls, pauses_at_start=race.lets_time_pass and number == FIRST_CLIENT)

    has_deadline = False

    def note_reading(reader: FrameType) -> None:
        nonlocal has_deadline
        has_deadline = has_deadline or (is_under_test(reader) and is_in_waiting_loop(reader))

    def make_calls() -> ActorLog:
        with client.session.clock.on_reading(note_reading):
            log = caller.make_calls(FIRST_CLIENT)
        operations = list(map(as_made_by, calls, log.operations, strict=False))
        return replace(log, operations=operations, has_deadline=has_deadline)

    link = PipeLink(client.pipe)
    link.recv()
    backend = _ClientBackend(client, caller, is_holder=number == race.start.holder)
    Actor(number, link, [backend, *client.session.backends()]).run(make_calls)
    return True


class _ClientBackend(Backend):
    """Passes the time on between the actors, and tells the engine whose turn it is."""

    def __init__(self, client: Client, caller: Caller, *, is_holder: bool) -> None:
        self._clock = client.clock
        self._caller = caller
        self._is_holder = is_holder

    def catch_up(self, actor: Actor, *, finished: bool) -> None:  # noqa: ARG002 - the protocol passes it
        self._caller.handover.pause()
        self._clock.publish()
        if self._is_holder:  # the other backends have not seen it take the lock, so they could miss its release
            actor.touch([OPAQUE])

    def resume(self, actor: Actor) -> None:  # noqa: ARG002 - the protocol passes it
        self._clock.catch_up()
        self._caller.resume()
        self._clock.publish()  # the actor may have to wait for a lock before its next pause
