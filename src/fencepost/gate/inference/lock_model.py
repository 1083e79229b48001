"""The model of a check file without one, if its handles hold a lock from one call to the next.

The ordinary inferred model makes each call on a new handle, and so takes whatever a handle remembers for a bug, such as
a stale cache. A lock is the one kind of state in a handle that is intended. ``lock_recognition`` finds it.
"""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Topic, post
from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.inference.baseline import GIVE_UP_ADVICE, Baseline
from fencepost.gate.inference.baseline_process import Waiting
from fencepost.gate.inference.excuses import declared_results, is_among
from fencepost.gate.target.arguments import ResultOf, domains_by_operation
from fencepost.gate.target.operations import operation_error
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Call, ExplorationLimits, Model, Step
from fencepost.model.clients import LONGEST_LEASE_S, ClientCall, Script
from fencepost.model.comparison import Wildcard, same_result

MAX_CALLS_PER_OPERATION = 4


@dataclass(frozen=True, kw_only=True)
class Lock:
    """Two calls that exclude other clients between them, whatever their names are."""

    acquire: Call
    release: Call
    refused: object
    """The result of ``acquire`` if another client holds the lock."""
    filling: Script
    """The calls after which only one more client gets the lock. Empty unless it is a semaphore."""
    has_owner: bool
    """Whether ``release`` leaves the lock alone if another client holds it."""


class _AnyResult(Wildcard):
    def __eq__(self, other: object) -> bool:
        return True

    __hash__ = Wildcard.__hash__


class LockModel(Model):
    """Its results come from the baseline, in which each client is a process that keeps its handle.

    A state is the exact script that leads to it. No two are merged, because nothing shows all that a handle remembers.
    """

    empty: Script = ()
    _exploration_limits = ExplorationLimits(depth=0)  # its techniques choose their own scripts

    def __init__(self, target: Target, baseline: Baseline, lock: Lock) -> None:
        self.lock = lock
        self.baseline = baseline
        self.calls = example_calls(target)
        self._target = target
        self._results: dict[Script, object] = {}

    @property
    def operations(self) -> list[str]:
        return list(self.calls)

    def actions(self, _state: Script) -> Iterator[Call]:
        """Yield the one call that is known to write, so that the verdict is unknown if no check disturbs it."""
        yield ClientCall(self.lock.acquire, FIRST_CLIENT)

    def learn(self, script: Script) -> None:
        """Run a whole script in the baseline, which is faster than running it again for each of its calls."""
        if script in self._results:
            return
        for length, result in enumerate(self.baseline.results(script), 1):
            if isinstance(result, Waiting):
                raise waiting_error(self._target, script[length - 1])
            self._results.setdefault(script[:length], result)

    def result_of(self, script: Script) -> object:
        """Return the result of the last call."""
        self.learn(script)
        return self._results[script]

    def known_results(self, call: Call) -> list[object]:
        """Return the distinct results of the operation so far, including those with a free, own and foreign lock."""
        own = ClientCall(Call(call.function, call.arguments), FIRST_CLIENT)
        self.learn((*self.lock.filling, own))
        for holder in (FIRST_CLIENT, SECOND_CLIENT):
            self.learn((*self.lock.filling, ClientCall(self.lock.acquire, holder), own))
        results = [result for script, result in self._results.items() if script[-1].function == call.function]
        return list({repr(result): result for result in results}.values())

    def _steps(self, state: Script, call: Call) -> Sequence[Step]:
        if not isinstance(call, ClientCall):
            raise TypeError(f"{call} names no client")
        after = (*state, call)
        return [(after, _AnyResult("result") if call.is_cleanup else self.result_of(after))]

    def excused(self, call: Call, reply: object) -> bool:
        """Under contention, a client may be refused although the lock ends up free: both may have backed off."""
        if call.function == self.lock.acquire.function and same_result(reply, self.lock.refused):
            return True
        declared = declared_results(getattr(self._target.module, call.function, None))
        return super().excused(call, reply) or is_among(reply, declared)


def report_reduced_coverage(target: Target, model: LockModel) -> None:
    """Name each thing that would be checked more thoroughly if the file had no lock."""
    acquire = model.lock.acquire.function
    release = model.lock.release.function
    cause = f"{target.function(acquire).line}: {acquire}() and {release}() hold a lock in the handle"
    remedy = "in a second check file without these two"
    if others := [f"{name}()" for name in model.operations if name not in (acquire, release)]:
        post(Topic.ADVICE, f"{cause}, so most techniques skip {', '.join(others)}; also check them {remedy}")
    if target.effects:
        target.effects.abandon_all(f"{acquire}() and {release}() hold a lock in the handle")


def example_calls(target: Target) -> Mapping[str, list[Call]]:
    """Return a few calls of each operation. One that needs the result of an earlier call has none."""
    calls: dict[str, list[Call]] = {}
    for name, domains in domains_by_operation(target.module).items():
        values = [() if isinstance(domain, ResultOf) else domain for domain in domains]
        combinations = itertools.islice(itertools.product(*values), MAX_CALLS_PER_OPERATION)
        calls[name] = [Call(name, arguments) for arguments in combinations]
    return calls


def patient_attempts(acquire: ClientCall) -> Script:
    """Return attempts to get the lock, with a wait between any two that outlasts every lease.

    Some locks are broken only by a client that has found them taken for a while, and granted only on its next attempt.
    """
    wait = ClientCall(Call(WAIT, (LONGEST_LEASE_S,)), acquire.client)
    return acquire, wait, acquire, wait, acquire


def waiting_error(target: Target, call: Call) -> ConfigError:
    """Return the error for an operation that waits for the lock, which cannot be checked."""
    reason = f"waits while another handle holds the lock; {GIVE_UP_ADVICE}"
    return operation_error(target.function(call.function), reason)
