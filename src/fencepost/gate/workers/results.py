"""Learns how a queue stores the result of a job, by comparing runs in which jobs succeed with runs in which they fail.

A fact is a *mark of success* if all of this holds. The examples are facts that each line rules out.

- Two successes leave it twice.                      a counter of the queue; the last status of a worker
- Two jobs that only fail do not leave it.           the payload; the time at which an attempt has ended
- A success after a takeover leaves it, too.         ``attempt = 1``
- So does a success after a failed attempt.          ``failures = 0``; an error that stays for a dashboard

A fact is a *mark of failure* if two jobs that are given up leave it twice, if another run still has it an hour after it
has given up, and if no job stores it on its way to a success. Any such value in the field of a mark shows a dead
letter, since a queue may have several ways to give up.

No name of a table, a column or a job is used, and a run that adds to a log only adds facts.
"""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.gate.workers.facts import NO_WORDS, Fact, Facts, Field, facts_in
from fencepost.storage.rows import Rows

REPEATS = 2  # once for each job of a sample
UNINFORMATIVE_VALUES = ("", NO_WORDS, "NULL")  # a message shows these only if nothing else has changed


class Sample(NamedTuple):
    """What one run has stored."""

    end: Facts
    seen: frozenset[Fact] = frozenset()
    """What was stored on the way there."""


class Change(NamedTuple):
    """A write to a result, for a message. A value is None if the row did not exist then."""

    place: str
    old: str | None
    new: str | None


@dataclass(frozen=True)
class Results:
    """How to tell from the storage what has become of a job. By default, nothing is known."""

    success: frozenset[Fact] = frozenset()
    """The marks of success. A mere broker, which deletes the job, has none."""
    failure_fields: frozenset[Field] = frozenset()
    ordinary: frozenset[Fact] = frozenset()
    """All that was stored about jobs that succeeded in the end."""
    held: frozenset[Fact] | None = None
    """What is stored while a successor holds a job, and no longer after its success. None if none took over."""

    def shows_success(self, rows: Rows, *, was_taken_away: bool = False) -> bool:
        """Return whether the only job of a run is stored as it is after a success.

        A failure that is stored in a table of its own may be a dead letter, or only a line in a log of errors. It
        counts as a dead letter if the job ``was_taken_away`` from its successor by the stale worker.
        """
        facts = facts_in(rows)
        dead_tables = {fact.field.table for fact in facts if self._shows_failure(fact)}
        is_also_dead = was_taken_away and not dead_tables <= {fact.field.table for fact in self.success}
        return self.success <= facts.keys() and not is_also_dead

    def shows_dead_letter(self, rows: Rows) -> bool:
        return any(map(self._shows_failure, facts_in(rows)))

    def is_replaced(self, before: Rows, after: Rows) -> bool:
        """Return whether a stored success was replaced. A mere deletion does not count, since it may be a cleanup."""
        old, new = facts_in(before), facts_in(after)
        lost = {fact.field for fact in old - new if fact in self.success}
        return bool(lost) and (any(fact.field in lost for fact in new - old) or self.shows_dead_letter(after - before))

    def change(self, before: Rows, after: Rows) -> Change | None:
        """Return one change of a result, for a message. A short word such as a status is preferred to other values."""
        old = {fact.field: fact.value for fact in facts_in(before) - facts_in(after)}
        new = {fact.field: fact.value for fact in facts_in(after) - facts_in(before)}

        def rank(field: Field) -> tuple[object, ...]:
            values = [old.get(field, ""), new.get(field, "")]
            return sum(value in UNINFORMATIVE_VALUES for value in values), field.is_exact, len("".join(values)), field

        fields = ({fact.field for fact in self.success} | self.failure_fields) & {*old, *new}
        field = min((field for field in fields if field.name), key=rank, default=None)
        return field and Change(f"{field.name} of {field.table}", old.get(field), new.get(field))

    def _shows_failure(self, fact: Fact) -> bool:
        return fact.field in self.failure_fields and fact not in self.ordinary


def learn_results(
    two_successes: Sample, two_failures: Sample, old_failure: Facts, takeover: Sample | None, retry: Sample | None
) -> Results:
    """Compare the samples. The last two are None if the queue does not take a job over, or does not retry."""
    successes = [sample for sample in (two_successes, takeover, retry) if sample]
    success = _repeated(two_successes).difference(two_failures.end).intersection(*(each.end for each in successes))
    ordinary = {fact for sample in successes for fact in (*sample.end, *sample.seen)}
    failure = _repeated(two_failures).intersection(old_failure) - ordinary
    # A number is a status only if all successes agree on it. Otherwise it may count the attempts.
    constant = {fact.field for fact in success}
    return Results(
        success=frozenset(success),
        failure_fields=frozenset(fact.field for fact in failure if fact.field in constant or not fact.field.is_exact),
        ordinary=frozenset(ordinary),
        held=takeover.seen.difference(takeover.end) if takeover else None,
    )


def _repeated(sample: Sample) -> set[Fact]:
    return {fact for fact, count in sample.end.items() if count >= REPEATS}
