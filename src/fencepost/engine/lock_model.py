"""The model of a check file without one, if its handles hold a lock from one call to the next.

The ordinary inferred model makes each call on a new handle, and so takes whatever a handle remembers for a bug, such as
a stale cache. A lock is the one kind of state in a handle that is intended. ``find_lock`` recognizes it by behavior.
"""

import contextlib
import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from fencepost.engine.baseline import Baseline
from fencepost.engine.baseline_process import Blocked
from fencepost.engine.excuses import declared_results, is_among
from fencepost.errors import ConfigError, Unsupported
from fencepost.guard.addresses import ServerKind
from fencepost.model.base import LOCKED, Call, ExplorationLimits, Model, Raised, Step
from fencepost.model.clients import ClientCall, Script, kill_of
from fencepost.model.comparison import Wildcard, same_result
from fencepost.target.arguments import ResultOf, domains_by_operation
from fencepost.target.operations import operation_error
from fencepost.target.target import Target

MAX_HOLDERS = 2  # a semaphore has several; each further one costs every check file a process for each operation
MAX_CALLS_PER_OPERATION = 4
FIRST_BYSTANDER = 10
"""From this number on, clients only fill a semaphore, up to its last place."""

# The clients of the scripts that recognize a lock.
_HOLDER = 0
_STRANGER = 1
_LATECOMER = 2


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
        self.calls = _example_calls(target)
        """The calls to try, by operation. There are none if it needs the result of an earlier call."""
        self._target = target
        self._results: dict[Script, object] = {}

    @property
    def operations(self) -> list[str]:
        return list(self.calls)

    def actions(self, _state: Script) -> Iterator[Call]:
        """Yield the one call that is known to write, so that the verdict is unknown if no check disturbs it."""
        yield ClientCall(self.lock.acquire, _HOLDER)

    def learn(self, script: Script) -> None:
        """Run a whole script in the baseline, which is faster than running it again for each of its calls."""
        if script in self._results:
            return
        for length, result in enumerate(self.baseline.results(script), 1):
            if isinstance(result, Blocked):
                raise _waits_for_lock(self._target, script[length - 1])
            self._results.setdefault(script[:length], result)

    def result_of(self, script: Script) -> object:
        """Return the result of the last call."""
        self.learn(script)
        return self._results[script]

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


def find_lock(target: Target, baseline: Baseline) -> Lock | None:
    """Return the lock that the handles of a target hold, if serial runs show one.

    All of this must be true:

    - After one client has called ``acquire``, the same call of another client is refused.
    - Once the first client has called ``release``, it is granted again.
    - ``release`` does not need the lock to be free. If it does, ``acquire`` is a call that has leaked its lock.
    - The lock belongs to the handle: another client cannot release it, or it ends with the holder's process. Otherwise
      it is ordinary stored data, which the ordinary model handles.

    Raises ``ConfigError`` if ``acquire`` waits for the lock.
    """
    lock = None if target.options.single_client else _first_lock(target, baseline)
    if lock is None:
        return None
    # PostgreSQL ends a wait only because of the lock timeout that Fencepost has set.
    has_timed_out = lock.refused == LOCKED and target.storage.kind is ServerKind.POSTGRES
    if has_timed_out or isinstance(lock.refused, Blocked):
        raise _waits_for_lock(target, lock.acquire)
    return lock


def reduced_coverage_warnings(target: Target, model: LockModel) -> Iterator[str]:
    """Yield a warning for each thing that a file would get checked more thoroughly if it had no lock."""
    acquire = model.lock.acquire.function
    release = model.lock.release.function
    cause = f"{target.function(acquire).line}: {acquire}() and {release}() hold a lock in the handle"
    remedy = "in a second check file without these two"
    if others := [f"{name}()" for name in model.operations if name not in (acquire, release)]:
        yield f"{cause}, so most techniques skip {', '.join(others)}; also check the other operations {remedy}"
    if target.effects:
        yield f"{cause}, so the calls of EFFECTS are not checked; check them {remedy}"


def _first_lock(target: Target, baseline: Baseline) -> Lock | None:
    calls = [examples[0] for examples in _example_calls(target).values() if examples]
    # A call may hang or exit merely because a second handle is open. That is for the ordinary techniques to report.
    with contextlib.suppress(ConfigError, Unsupported):
        for acquire in calls:
            releases = [call for call in calls if call != acquire]
            if releases and (lock := _Candidate(baseline, acquire).with_one_of(releases)):
                return lock
    return None


class _Candidate:
    """A call that may acquire a lock. The cheapest tests come first, since most files have no lock."""

    def __init__(self, baseline: Baseline, acquire: Call) -> None:
        self._baseline = baseline
        self._acquire = acquire
        self._granted = baseline.step((acquire,)).result
        self._refused: object = None
        self._filling: Script = ()

    def with_one_of(self, releases: Sequence[Call]) -> Lock | None:
        if self._granted is not None and _says_no(self._granted):
            return None
        if not self._excludes_others():
            return None
        return next(filter(None, map(self._with_release, self._freeing(releases))), None)

    def _freeing(self, calls: Sequence[Call]) -> Iterator[Call]:
        """Yield the calls after which the lock is free. One script tries all of them, up to the first such call."""
        held = (*self._filling, ClientCall(self._acquire, _HOLDER))
        attempt = ClientCall(self._acquire, _LATECOMER)
        while calls:
            script = [each for call in calls for each in (ClientCall(call, _HOLDER), attempt)]
            attempts = self._baseline.results((*held, *script))[len(held) + 1 :: 2]
            index = next((index for index, result in enumerate(attempts) if self._is_granted(result)), None)
            if index is None:
                return
            yield calls[index]
            calls = calls[index + 1 :]

    def _excludes_others(self) -> bool:
        script = tuple(ClientCall(self._acquire, FIRST_BYSTANDER + number) for number in range(MAX_HOLDERS + 1))
        for holders, result in enumerate(self._baseline.results(script)):
            if not self._is_granted(result):
                self._refused = result
                self._filling = script[: holders - 1]
                return holders > 0
        return False

    def _with_release(self, release: Call) -> Lock | None:
        if not self._is_free_after(ClientCall(release, _HOLDER)):
            return None
        foreign = ClientCall(release, _STRANGER)
        *_, while_held, afterwards = self._results_around(foreign)
        (while_free,) = self._baseline.results((foreign,))
        if not _are_alike(while_held, while_free):
            return None
        has_owner = not self._is_granted(afterwards)
        if not has_owner and not self._is_free_after(kill_of(_HOLDER)):
            return None
        return Lock(
            acquire=self._acquire,
            release=release,
            refused=self._refused,
            filling=self._filling,
            has_owner=has_owner,
        )

    def _is_free_after(self, call: ClientCall) -> bool:
        return self._is_granted(self._results_around(call)[-1])

    def _results_around(self, call: ClientCall) -> Sequence[object]:
        """Make the call between the holder's ``acquire`` and that of another client."""
        acquire = self._acquire
        return self._baseline.results(
            (*self._filling, ClientCall(acquire, _HOLDER), call, ClientCall(acquire, _LATECOMER))
        )

    def _is_granted(self, result: object) -> bool:
        """A lock may return another number each time, as a fencing token. But another word is a refusal."""
        if same_result(result, self._granted):
            return True
        return not _says_no(result) and not isinstance(self._granted, str)


def _says_no(result: object) -> bool:
    if isinstance(result, tuple) and result:  # a row, or a flag and a detail
        return result[0] is False
    return isinstance(result, Raised | Blocked) or not result


def _are_alike(while_held: object, while_free: object) -> bool:
    """Return whether a release by a client that holds nothing is unaffected by the lock, except for its message."""
    if while_held == LOCKED:
        return False
    return same_result(while_held, while_free) or (isinstance(while_held, Raised) and isinstance(while_free, Raised))


def _example_calls(target: Target) -> Mapping[str, list[Call]]:
    calls: dict[str, list[Call]] = {}
    for name, domains in domains_by_operation(target.module).items():
        values = [() if isinstance(domain, ResultOf) else domain for domain in domains]
        combinations = itertools.islice(itertools.product(*values), MAX_CALLS_PER_OPERATION)
        calls[name] = [Call(name, arguments) for arguments in combinations]
    return calls


def _waits_for_lock(target: Target, call: Call) -> ConfigError:
    reason = "waits while another handle holds the lock; make it give up instead, as with blocking=False or timeout=0"
    return operation_error(target.function(call.function), reason)
