"""Where a measurement differs from what the check file states, or would excuse what the file does not allow.

The judge follows the measurement, since the queue may well mean it. But no such difference is green: it is a
finding if some calls demonstrate it, and otherwise a gap.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from fencepost.base.text import counted
from fencepost.model.base import Ticket
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.behavior import UNLIMITED, Behavior
from fencepost.model.queues.calls import JOB_NAMES, Calls, claim, claimed_by, put, wait
from fencepost.model.queues.features import features_of
from fencepost.model.queues.guarantees import AS_STATED, NO_JOB_LOST
from fencepost.model.queues.roles import EXTEND, NACK, Role
from fencepost.model.queues.terms import Terms

TOLERANCE = 0.1  # of a duration, but at least a second, since a clock may count whole ones
FIRST = Ticket(1)


@dataclass(frozen=True)
class Demonstration:
    """Some calls that break a guarantee once the measured behavior no longer excuses them."""

    part: str
    """The name of the check that reports it."""
    calls: Calls
    behavior: Behavior
    remedy: str
    culprit: Role | None = None
    """The role that has done the harm, if the measurement has shown that."""


@dataclass(frozen=True)
class Discrepancy:
    guarantee: Guarantee
    text: str
    demonstration: Demonstration | None = None


def discrepancies(terms: Terms) -> list[Discrepancy]:
    found = [*_of_life(terms), *_of_lease(terms), *_of_attempts(terms), *_of_features(terms)]
    return [each for each in found if each.guarantee not in terms.options.waived]


def attempts_text(count: int) -> str:
    return counted(count, "attempt") if count < UNLIMITED else f"{count} or more attempts"


def _of_life(terms: Terms) -> Iterator[Discrepancy]:
    behavior = terms.behavior
    stated = terms.options.expires_s
    if stated and behavior.life_s is None:
        yield Discrepancy(AS_STATED, f"expires_s is {stated:g}, but a waiting job does not expire")
    elif stated and behavior.life_s and _differ(stated, behavior.life_s):
        yield Discrepancy(AS_STATED, f"expires_s is {stated:g}, but a job expires after {behavior.life_s:g} s")
    elif behavior.life_s and not stated:
        calls = (put(JOB_NAMES[0]), wait(math.ceil(behavior.life_s * (1 + TOLERANCE))))
        remedy = (
            f"delete only the jobs that have ended; if jobs are meant to expire, state expires_s={behavior.life_s:g}"
        )
        demonstration = Demonstration("expiry", calls, replace(behavior, life_s=None), remedy)
        yield Discrepancy(
            NO_JOB_LOST, f"a job that nobody has claimed vanishes after {behavior.life_s:g} s", demonstration
        )


def _of_lease(terms: Terms) -> Iterator[Discrepancy]:
    behavior = terms.behavior
    stated = terms.options.lease_s
    if stated is None:
        return
    if behavior.lease_s is None:
        yield Discrepancy(AS_STATED, f"lease_s is {stated:g}, but no job comes back just because time passes")
    elif _differ(stated, behavior.lease_s) and _differ(stated, behavior.lease_s + behavior.grace_s):
        yield Discrepancy(AS_STATED, f"lease_s is {stated:g}, but a lease lasts {behavior.lease_s:g} s")
    elif behavior.extension_s and _differ(stated, behavior.extension_s):
        calls = (*_held(behavior), EXTEND(FIRST), wait(math.ceil(behavior.extension_s * (1 + TOLERANCE / 2))))
        remedy = "let extend() start a whole lease; if it is meant to start a shorter one, leave out lease_s"
        demonstration = Demonstration("extension", calls, replace(behavior, extension_s=None), remedy, EXTEND)
        text = f"lease_s is {stated:g}, but a lease lasts only {behavior.extension_s:g} s after an extend"
        yield Discrepancy(AS_STATED, text, demonstration)


def _of_attempts(terms: Terms) -> Iterator[Discrepancy]:
    behavior = terms.behavior
    stated = terms.options.attempts
    if stated is None:
        return
    if terms.has_nack and behavior.failure_attempts != stated:
        measured = attempts_text(behavior.failure_attempts)
        yield Discrepancy(AS_STATED, f"attempts is {stated}, but a job that fails gets {measured}")
    elif behavior.crash_attempts != stated:
        text = f"attempts is {stated}, but a job whose workers die gets {attempts_text(behavior.crash_attempts)}"
        yield Discrepancy(AS_STATED, text, _crashes(behavior, stated) if terms.has_nack else None)


def _of_features(terms: Terms) -> Iterator[Discrepancy]:
    for feature in features_of(terms.behavior):
        yield from (Discrepancy(AS_STATED, text) for text in feature.discrepancies())


def _crashes(behavior: Behavior, stated: int) -> Demonstration | None:
    """Only beside a nack may crashes have a limit of their own, so the judge is not told of that role."""
    if behavior.after_crash is None:
        return None
    workers = map(Ticket, range(2, min(stated, behavior.crash_attempts) + 1))
    crashes = [call for ticket in workers for call in claimed_by(ticket, (*behavior.after_crash, claim(ticket)))]
    without_nack = replace(behavior, roles=tuple(role for role in behavior.roles if role != NACK.name))
    remedy = "apply the same limit to an expired lease as to a failure; if crashes have their own, leave out attempts"
    return Demonstration("crash attempts", (*_held(behavior), *crashes), without_nack, remedy)


def _held(behavior: Behavior) -> Calls:
    return (put(JOB_NAMES[0]), *behavior.after_put, claim(FIRST))


def _differ(stated_s: float, measured_s: float) -> bool:
    return abs(stated_s - measured_s) > max(1, TOLERANCE * stated_s)
