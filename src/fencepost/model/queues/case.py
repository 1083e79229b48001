"""A shrunk sequence of calls that breaks a guarantee, as the rules that look for its cause see it."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import dropwhile
from typing import NamedTuple, Protocol

from fencepost.model.conventions import Guarantee
from fencepost.model.history import Operation
from fencepost.model.queues.calls import Calls, presented_ticket
from fencepost.model.queues.jobs import Jobs, is_timely, job_of
from fencepost.model.queues.roles import CLAIM, PUT, Role
from fencepost.model.queues.terms import Terms


@dataclass(frozen=True, eq=False)
class RoleCall:
    """A call of a role, and the jobs before it."""

    operation: Operation
    role: Role
    jobs: Jobs

    @property
    def job(self) -> str | None:
        """The name of the job that the call is about."""
        call = self.operation.call
        if job := job_of(self.jobs, presented_ticket(call)):
            return job.name
        name = call.arguments[0] if call.arguments else self.operation.result
        return name if isinstance(name, str) else None

    @property
    def is_late(self) -> bool:
        ticket = presented_ticket(self.operation.call)
        return ticket is not None and not is_timely(self.jobs, ticket)


class Cause(NamedTuple):
    culprit: RoleCall
    guarantee: Guarantee
    """The broken guarantee, in words that fit the culprit."""


class Reruns(Protocol):
    """Experiments on the real queue. Each starts on an empty storage."""

    def passes(self, calls: Calls, *, drains: bool = True) -> bool:
        """Return whether these calls keep every guarantee, even one that is known to be broken."""

    def hands_out(self, job: str | None, calls: Calls, recipe: Calls) -> bool:
        """Return whether new workers who follow a recipe get a job after these calls, if none of them finishes one."""

    def breach_apart_from(self, guarantee: Guarantee, operations: Sequence[Operation]) -> Guarantee:
        """Return the guarantee that these operations break if that one cannot take the blame."""


@dataclass(frozen=True)
class Case:
    """Each call is needed for the breach, and only the last result is wrong."""

    terms: Terms
    guarantee: Guarantee
    operations: Sequence[Operation]
    earlier: Sequence[RoleCall]
    wrong: RoleCall
    reruns: Reruns

    @cached_property
    def harmed(self) -> str | None:
        """The name of the job that the breach is about."""
        wrong = self.wrong
        held = [job.name for job in wrong.jobs if job.is_held]
        if wrong.is_late and held:  # its ticket may have fitted another job
            return wrong.job if wrong.job in held else held[0]
        return wrong.job or next((job.name for job in wrong.jobs if self.terms.is_owed(job)), None)

    @cached_property
    def last_claim(self) -> RoleCall | None:
        """The last claim of the harmed job before the wrong call."""
        return next((each for each in reversed(self.earlier) if each.role is CLAIM and each.job == self.harmed), None)

    @property
    def since_the_put(self) -> Sequence[RoleCall]:
        """The put of the harmed job and the calls after it. All calls, if another function has added the job."""
        return (
            list(dropwhile(lambda each: each.role is not PUT or each.job != self.harmed, self.earlier)) or self.earlier
        )

    @property
    def calls(self) -> Calls:
        return tuple(operation.call for operation in self.operations)

    def last(self, role: Role) -> RoleCall | None:
        return next((each for each in reversed(self.earlier) if each.role is role), None)

    def calls_up_to(self, last: RoleCall) -> Calls:
        end = next(index for index, operation in enumerate(self.operations) if operation is last.operation)
        return self.calls[: end + 1]

    def is_within_reach(self, calls: Calls) -> bool:
        """Return whether patient workers get the harmed job after these calls."""
        return self.reruns.hands_out(self.harmed, calls, self.terms.patience)
