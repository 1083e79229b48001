"""The drain that ends each trial: new workers sweep, wait, and finish whatever they get.

A job that never comes back cannot be told from one that comes back late. So if the usual rounds miss a job, many
shorter ones follow, with waits that grow from a second to a day. Only a job that these miss, too, counts as lost.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from fencepost.model.base import RESTART, Call, Raised, Ticket
from fencepost.model.history import Operation
from fencepost.model.queues.behavior import Behavior
from fencepost.model.queues.calls import FIRST_DRAIN_TICKET, JOB_NAMES, Calls, ack, claim, wait

TICKETS = (Ticket(FIRST_DRAIN_TICKET), Ticket(FIRST_DRAIN_TICKET + 1))
"""A second worker claims while the first holds its job, and so finds a job that is in the queue twice."""
GROWING_WAITS_S = tuple(2**power for power in range(17))

Make = Callable[[Call, int], Operation]


@dataclass(frozen=True)
class Drain:
    behavior: Behavior
    early_pauses: tuple[Calls, ...] = ()
    """The pauses before the rounds that look at the queue while its leases still last."""
    debts: frozenset[tuple[str, ...]] = frozenset()
    """For each state that the queue may be in, the jobs that it must hand out."""
    reads: Calls = ()
    """The calls of the readers, which follow when no job is left."""
    always_waits_long: bool = True
    """Whether the last, very long wait follows even if no job is missing, because one that is done may come back."""

    def run(self, make: Make) -> Sequence[Operation]:
        operations = self._usual_rounds(make)
        for _ in JOB_NAMES:
            missing = self._missing(operations)
            later = self._rounds_until(missing, make) if missing else []
            if missing.isdisjoint(_jobs_in(later)):
                break
            # The queue was only slow, which is correct. So none of the empty claims so far may count against it.
            operations = [*map(_excusing_no_job, [*operations, *later]), *self._usual_rounds(make)]
        return [*operations, *(make(call, 0) for call in self.reads)]

    def _usual_rounds(self, make: Make) -> list[Operation]:
        behavior = self.behavior
        pauses = [*self.early_pauses, *((wait(seconds), *behavior.chores) for seconds in behavior.waits_s)]
        if behavior.restart_ends_leases:  # the handles of the trial have been closed
            pauses[0] = (RESTART, *pauses[0])
        operations = [operation for pause in pauses[:-1] for operation in self._round(pause, make)]
        if not (self.always_waits_long or self._missing(operations)):
            return operations
        operations += self._round(pauses[-1], make)
        if operations[-1].call.ticket is None:  # the last round has finished a job, which may have blocked another
            operations += self._round((), make)
        return operations

    def _rounds_until(self, missing: set[str], make: Make) -> list[Operation]:
        operations = []
        for seconds in GROWING_WAITS_S:
            operations += self._round((wait(seconds), *self.behavior.chores), make)
            if not missing.isdisjoint(_jobs_in(operations)):
                break
        return operations

    def _round(self, pause: Calls, make: Make) -> list[Operation]:
        operations = [make(call, 0) for call in pause]
        acks = []
        for number, ticket in enumerate(TICKETS):
            client = 0 if self.behavior.has_one_process else number
            operations.append(make(claim(ticket), client))
            if not has_claimed(operations[-1]):
                break
            acks.append((ack(ticket), client))
        return [*operations, *(make(call, client) for call, client in acks)]

    def _missing(self, operations: Sequence[Operation]) -> set[str]:
        """Return the jobs that may be lost. There are none if one of the states explains the claims."""
        unpaid = [Counter(debt) - _jobs_in(operations) for debt in self.debts]
        return set().union(*unpaid) if all(unpaid) else set()


def has_claimed(operation: Operation) -> bool:
    """Return whether an operation is a claim that has got a job."""
    return operation.call.ticket is not None and not (operation.result is None or isinstance(operation.result, Raised))


def _jobs_in(operations: Iterable[Operation]) -> Counter[str]:
    return Counter(each.result for each in operations if each.call.ticket and isinstance(each.result, str))


def _excusing_no_job(operation: Operation) -> Operation:
    """The judge lets a claim miss a job if another client may have been active."""
    return replace(operation, contended=operation.call.ticket is not None and not has_claimed(operation))
