"""The survey of a queue: what the measurements and the stories have shown, before any other check starts."""

import pickle
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.base.text import counted
from fencepost.gate.results import GuaranteeTable
from fencepost.gate.target.target import Target
from fencepost.model.queue_guarantees import (
    AS_STATED,
    BY_NAME,
    CRASH_USES_ATTEMPT,
    EXTEND_HOLDS,
    GUARANTEES,
    NO_JOB_LOST,
    STALE_ACK,
    STALE_EXTEND,
    STALE_NACK,
    Guarantee,
    Role,
)
from fencepost.model.queue_habits import UNLIMITED, Calls, Habits
from fencepost.model.queue_judge import SURE_SHARE, QueueJudge
from fencepost.storage.parts import Part

TICKETS_STAY = (
    "a ticket works only on the handle that has claimed it, so ack, nack and extend meet fewer races and faults;"
    " let claim() return plain data as the ticket, including the name of the worker"
)

_ROLES_NEEDED = {
    EXTEND_HOLDS: Role.EXTEND,
    STALE_EXTEND: Role.EXTEND,
    STALE_NACK: Role.NACK,
    CRASH_USES_ATTEMPT: Role.NACK,
}


@dataclass(frozen=True)
class Witness:
    """A story that breaks a guarantee."""

    story: Calls
    also_broken: tuple[str, ...]
    """The other guarantees that it breaks."""


@dataclass(frozen=True)
class Survey:
    """It takes seconds, so the first runner of a file passes it on to the others."""

    habits: Habits
    recovered_parts: Sequence[Part]
    witnesses: Mapping[str, Witness] | None = None
    """By the name of the guarantee. None if the stories have not been told to the end."""

    def encode(self) -> str:
        return pickle.dumps(self).hex()

    @classmethod
    def decode(cls, text: str) -> Self:
        survey: Self = pickle.loads(bytes.fromhex(text))  # noqa: S301 - only our own processes write it
        return survey

    def applied_to(self, target: Target) -> Target:
        """Return the target with a judge that knows the habits, and waives what is known to be broken."""
        assert target.judge
        broken = frozenset(BY_NAME[name] for name in self.witnesses or ())
        judge = QueueJudge(options=target.judge.options, habits=self.habits, reported=broken)
        return replace(target, model=judge, recovered_parts=self.recovered_parts)

    def table(self, judge: QueueJudge) -> GuaranteeTable:
        untried = {guarantee.name: why_not_tried(guarantee, judge) for guarantee in GUARANTEES}
        if self.witnesses is None:
            untried = dict.fromkeys(untried, "a call did not return")
        waived = [guarantee.name for guarantee in judge.options.waived]
        if STALE_ACK.name not in judge.options.waive and STALE_ACK.name in waived:
            waived.remove(STALE_ACK.name)
            untried[STALE_ACK.name] = f'a late ack is allowed, unless you write require="{STALE_ACK.name}"'
        return GuaranteeTable(
            measured=describe(self.habits),
            broken=sorted(self.witnesses or ()),
            waived=sorted(waived),
            untried={name: reason for name, reason in untried.items() if reason},
        )


def why_not_tried(guarantee: Guarantee, judge: QueueJudge) -> str:
    """Return why no calls could break a guarantee, or an empty string if some could."""
    habits = judge.habits
    if (role := _ROLES_NEEDED.get(guarantee)) and role not in habits.roles:
        return f"there is no {role}()"
    if guarantee in (EXTEND_HOLDS, STALE_EXTEND, STALE_NACK, STALE_ACK) and not habits.has_takeovers:
        return "no job is taken away from a worker that is alive"
    if guarantee is CRASH_USES_ATTEMPT and not 1 < habits.failure_attempts < UNLIMITED:
        return "a job that fails is not retried a limited number of times"
    if guarantee is AS_STATED and not (judge.options.lease_s or judge.options.attempts):
        return "neither lease_s nor attempts is stated"
    if guarantee is NO_JOB_LOST and habits.life_s and sum(habits.waits_s) >= SURE_SHARE * habits.life_s:
        return "a job expires too soon after its lease; use a shorter lease or a longer life"
    return ""


def describe(habits: Habits) -> str:
    """Return the measurements as a phrase, such as "a lease of 60 s, a backoff of 5 s, 3 attempts"."""
    phrases = []
    if habits.lease_s:
        phrases.append(f"a lease of {habits.lease_s:g} s")
    else:
        phrases.append("no lease")
    if habits.extension_s:
        phrases.append(f"{habits.extension_s:g} s after an extend")
    if habits.restart_ends_leases:
        phrases.append("a restart ends each claim")
    elif habits.sweeps_in_open:
        phrases.append("open() looks for expired leases")
    if habits.after_nack is not None:
        phrases.append(f"a backoff of {habits.backoff_s:g} s" if habits.backoff_s else "no backoff")
    crashes = _attempts(habits.crash_attempts)
    failures = _attempts(habits.failure_attempts)
    if Role.NACK in habits.roles and crashes != failures:
        phrases.append(f"{failures} if a job fails, {crashes} if its worker dies")
    else:
        phrases.append(crashes)
    if habits.life_s:
        phrases.append(f"a job expires after {habits.life_s:g} s")
    return ", ".join(phrases)


def _attempts(count: int) -> str:
    return counted(count, "attempt") if count < UNLIMITED else f"{count} or more attempts"
