"""The calls that come before and after the fault of a trial."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.inference.lock_model import LockModel
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Call
from fencepost.model.clients import ClientCall, Script, kill_of

OBSERVER = 2
"""The client that finds out afterwards whether the lock is free. It has suffered nothing."""
PREDECESSOR = 3
"""A client that used the lock before the trial."""

LONGEST_LEASE_S = 7 * 86_400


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
    """Return the calls that show whether the lock is free, which of these clients can free it, and the other data."""
    acquire = model.lock.acquire
    release = model.lock.release

    def attempt(client: int) -> list[ClientCall]:
        return [ClientCall(acquire, client), ClientCall(release, client, is_cleanup=True)]

    calls = attempt(OBSERVER)
    for client in clients:
        calls += [ClientCall(release, client, is_cleanup=True), *attempt(OBSERVER)]
    for client in clients:
        calls += attempt(client)
    others = [ClientCall(call, OBSERVER) for call in _other_calls(model)]
    if others:  # twice, so that each reader follows each writer, and under the lock, which they may require
        calls += [ClientCall(acquire, OBSERVER), *others, *others]
    return tuple(calls)


def outwaiting(model: LockModel) -> Script:
    """Return the calls of a patient client. Some locks are broken only by one that has found them taken for a while."""
    attempt = [ClientCall(call, OBSERVER, is_cleanup=True) for call in (model.lock.acquire, model.lock.release)]
    return (*attempt, wait_of(LONGEST_LEASE_S), *attempt)


def _other_calls(model: LockModel) -> list[Call]:
    own = (model.lock.acquire, model.lock.release)
    return [call for calls in model.calls.values() for call in calls if call not in own]
