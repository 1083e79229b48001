"""A trial in which each client is a process that keeps its handle."""

import contextlib
from collections.abc import Callable, Iterator, Sequence

from fencepost.base.errors import Unsupported
from fencepost.gate.engine.client_processes import Client, ClientProcesses
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.lock_techniques.scripts import model_of
from fencepost.gate.stats import SCENARIOS, TOTAL
from fencepost.gate.violations.problems import ProcessExited
from fencepost.gate.violations.violation import LockHolders, Violation
from fencepost.model.clients import ClientCall, Script
from fencepost.model.history import INDETERMINATE, Operation

MAX_SCENARIOS = 40
MIN_SCENARIOS = 8  # at any effort; that covers a plain lock


class LockTrial(Trial):
    """Starts on a new storage. Its calls are ``ClientCall``s."""

    def __init__(self, session: Session) -> None:
        lock = model_of(session.target).lock
        session.layout = LockHolders(lock.acquire.function, lock.release.function, lock.refused)
        super().__init__(session)
        self.processes = ClientProcesses(session)

    def follow(self, script: Script) -> None:
        """Make these calls one after another, and check their results."""
        for state in self.states:
            model_of(self.session.target).learn((*state, *script))
        for call in script:
            self.check(self.make(call))

    def make(self, call: ClientCall) -> Operation:
        """Make a call in the process of its client, which must survive that."""
        operation = self.processes.call(call)
        if operation.result is INDETERMINATE:
            self.record_unchecked(operation)
            raise self.violation(ProcessExited())
        return operation

    def open(self, client: int) -> None:
        self.processes.run(client, _open)

    def note_certain(self, call: ClientCall) -> None:
        """Apply something to the model that the timeline shows already, as a part of a fault."""
        self.states = {(*state, call) for state in self.states}


def _open(client: Client) -> bool:
    with contextlib.suppress(Violation):  # the lock may keep a handle from opening, and the call then raises that error
        client.session.clients.open()
    return True


@contextlib.contextmanager
def trial_after(session: Session, script: Script) -> Iterator[LockTrial]:
    """Yield a trial that has made these calls. Its processes are killed at the end."""
    trial = LockTrial(session)
    with trial.processes:
        trial.follow(script)
        yield trial


def with_fewest_probes(run: Callable[[Script], object], probes: Script, violation: Violation) -> Violation:
    """Return the violation of ``run`` with as few of the probes as possible. It has failed with all of them."""
    for index in reversed(range(len(probes))):
        fewer = probes[:index] + probes[index + 1 :]
        try:
            run(fewer)
        except Violation as smaller:
            probes = fewer
            violation = smaller
    return violation


def scenarios[ItemT](context: CheckContext, candidates: Sequence[ItemT]) -> Iterator[ItemT]:
    """Yield the first candidates, which are the simplest, and a sample of the others. Count them."""
    if not model_of(context.target).calls[context.part]:
        raise Unsupported("the handle holds a lock, and this operation takes the result of an earlier call")
    others = candidates[MIN_SCENARIOS:]
    count = min(len(others), round((MAX_SCENARIOS - MIN_SCENARIOS) * context.effort))
    context.stats[TOTAL] += len(candidates)
    for scenario in [*candidates[:MIN_SCENARIOS], *context.random.sample(others, count)]:
        context.stats[SCENARIOS] += 1
        yield scenario
