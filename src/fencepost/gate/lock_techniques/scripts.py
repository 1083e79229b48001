"""The calls that come before and after the fault of a trial."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.inference.lock_model import LockModel
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Call
from fencepost.model.clients import LONGEST_LEASE_S, ClientCall, Script, kill_of
from fencepost.model.comparison import same_result

OBSERVER = 2
"""The client that finds out afterwards whether the lock is free. It has suffered nothing."""
PREDECESSOR = 3
"""A client that used the lock before the trial."""


@dataclass(frozen=True)
class Start:
    """A state in which a trial starts."""

    script: Script
    holder: int | None = None
    """The client that believes that it holds the lock."""


def model_of(target: Target) -> LockModel:
    if not isinstance(target.model, LockModel):
        raise TypeError("the handles of this target hold no lock")
    return target.model


def wait_of(seconds: float, client: int = OBSERVER) -> ClientCall:
    """Return a wait. Pass the client that calls next, because its process sleeps in a reproducer."""
    return ClientCall(Call(WAIT, (seconds,)), client)


def starts(target: Target) -> list[Start]:
    """Return the starts, the simplest first."""
    filling = model_of(target).lock.filling
    return [Start((*filling, *start.script), start.holder) for start in _starts(target)]


def _starts(target: Target) -> Iterator[Start]:
    model = model_of(target)
    acquire = model.lock.acquire
    release = model.lock.release
    held = (ClientCall(acquire, FIRST_CLIENT),)
    inherited = (ClientCall(acquire, PREDECESSOR),)
    yield Start(())
    yield Start(held, FIRST_CLIENT)
    yield Start((ClientCall(acquire, SECOND_CLIENT),), SECOND_CLIENT)
    yield Start((*inherited, ClientCall(release, PREDECESSOR)))
    yield Start((*inherited, kill_of(PREDECESSOR)))
    if wait_s := target.options.wait_s:
        yield Start((*held, wait_of(wait_s, FIRST_CLIENT)), FIRST_CLIENT)
        yield Start((*inherited, kill_of(PREDECESSOR), wait_of(wait_s, FIRST_CLIENT)))
    for call in _other_calls(model):
        yield Start((*held, ClientCall(call, FIRST_CLIENT)), FIRST_CLIENT)


def calls_in(model: LockModel, start: Start, operation: str, client: int) -> list[ClientCall]:
    """Return the calls of an operation that a client may make. It releases only what it believes that it holds."""
    if operation == model.lock.release.function and client != start.holder:
        return []
    return [ClientCall(call, client) for call in model.calls[operation]]


def probes(model: LockModel, clients: Sequence[int]) -> Script:
    """Return the probes of the lock, and then the calls that show the other data."""
    calls = lock_probes(model, clients)
    others = [ClientCall(call, OBSERVER) for call in _other_calls(model)]
    if others:  # twice, so that each reader follows each writer, and under the lock, which they may require
        calls += (ClientCall(model.lock.acquire, OBSERVER), *others, *others)
    return calls


def lock_probes(model: LockModel, clients: Sequence[int]) -> Script:
    """Return the calls that show whether the lock is free, and which of these clients can free it."""
    calls = _attempt(model, OBSERVER)
    for client in clients:
        calls += (ClientCall(model.lock.release, client, is_cleanup=True), *_attempt(model, OBSERVER))
    for client in clients:
        calls += _attempt(model, client)
    return calls


def _attempt(model: LockModel, client: int) -> Script:
    return ClientCall(model.lock.acquire, client), ClientCall(model.lock.release, client, is_cleanup=True)


def waiting_within_lease(model: LockModel, start: Start) -> Script:
    """Return an attempt to get the lock of the holder, and then a long wait that its lease outlasts.

    For a lease of 60 seconds, the wait takes 32.
    """
    attempt = _attempt(model, OBSERVER)
    acquire = ClientCall(model.lock.acquire, OBSERVER)
    script = attempt
    seconds = 1
    while seconds < LONGEST_LEASE_S:
        longer = (*attempt, wait_of(seconds))
        if not same_result(model.result_of((*start.script, *longer, acquire)), model.lock.refused):
            break
        script = longer
        seconds *= 2
    return script


def outwaiting(model: LockModel) -> Script:
    """Return the calls of a patient client. Some locks are broken only by one that has found them taken for a while."""
    attempt = [ClientCall(call, OBSERVER, is_cleanup=True) for call in (model.lock.acquire, model.lock.release)]
    return (*attempt, wait_of(LONGEST_LEASE_S), *attempt)


def _other_calls(model: LockModel) -> list[Call]:
    own = (model.lock.acquire, model.lock.release)
    return [call for calls in model.calls.values() for call in calls if call not in own]
