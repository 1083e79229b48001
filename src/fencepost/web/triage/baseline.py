"""What two requests do without a race, and whether a request in a race was accepted or refused.

The status usually says which, or the target of a redirect. But an application may also refuse *quietly*, with
``200 {"ok": false}`` or with a page that says "already used". No list of words recognizes that. A serial run does: if
the second request writes nothing and answers differently than it does by itself, that answer is a refusal.
Nor is every other status a refusal: an upsert answers 201, and then 200. That, too, shows in a serial run.

Every rule asks ``UsualAnswer``, so a request is either accepted or refused, and the same for all of them.
"""

import re
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

from fencepost.races.values import leaves_of
from fencepost.web.data.recordings import SESSION_TABLES, RecordedUnit
from fencepost.web.data.units import Ending, Outcome, Words
from fencepost.web.execution.actors import ActorPart, ActorResult
from fencepost.web.execution.changes import Changes, ChangeType, distance, inserted_tables, without_times
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.triage.values import lookups

_TIME_OR_ID = re.compile(r"\d{4}-\d\d-\d\d[T ][\d:.]+|\b\d\d?:\d\d(?::\d\d)?\b|\b7\d{8}\b")
"""A time, or one of ``GENERATED_IDS``. Two responses that differ only in these say the same."""
_WORD = re.compile(r"\w+")


@dataclass(frozen=True)
class QuietRefusal:
    """How the body of a refusal differs from that of the same request by itself."""

    usual: Words
    """The words that the request always says by itself."""
    random_words: int
    """How many more it says, which differ each time."""
    refusal: Words
    """The words that it says when it is refused."""

    @property
    def is_recognizable(self) -> bool:
        """Whether the refusal lacks a usual word, or has more new words than random ones would explain."""
        return not self.usual <= self.refusal or self._has_surplus(self.refusal)

    def is_absent_from(self, words: Words) -> bool:
        """Return whether a body with these words is a success.

        Let the usual body be "booked, 4 seats left", and the refusal "sold out". In a race, "booked, 3 seats left" is a
        success, since it has most of the usual words. "Try again" is none, although it has no word of the refusal.
        """
        signs_of_success = self.usual - self.refusal
        signs_of_refusal = self.refusal - self.usual
        if words & signs_of_refusal:
            return False
        if signs_of_success:
            return len(words & signs_of_success) > len(signs_of_success) / 2
        return not self._has_surplus(words)  # a refusal is the usual page with a message added

    def _has_surplus(self, words: Words) -> bool:
        return len(words - self.usual) > self.random_words


@dataclass(frozen=True)
class UsualAnswer:
    """What a request answers if it is accepted."""

    outline: str
    """The outline that it gets by itself."""
    quiet_refusal: QuietRefusal | None = None
    later_outline: str | None = None
    """Another one, with which it succeeds after the other request."""
    is_success: bool = True
    """False if the caller gains nothing by it, as when a function switches off a dead feed and then raises."""

    @property
    def literal(self) -> UsualAnswer:
        """The answer without its other successes. Users keep regression tests whose ``is_accepted`` means this."""
        return UsualAnswer(self.outline, self.quiet_refusal)

    def is_given_by(self, served: ActorResult) -> bool:
        if served.outline not in (self.outline, self.later_outline):
            return False
        return self.quiet_refusal is None or self.quiet_refusal.is_absent_from(words_of(served))


def usual_answer(
    alone: RequestRun, again: Callable[[], RequestRun], *, other: RequestRun, serial: RequestRun, actor: int
) -> UsualAnswer:
    """Learn how a request answers.

    Args:
        alone: The request by itself.
        again: Returns a second run of the request by itself.
        other: Another request by itself, or the same one.
        serial: The other request, and then this one.
        actor: The number of this request in ``serial``.
    """
    answer = UsualAnswer(alone.outlines[0], is_success=_has_success_status(alone.results[0]))
    later = serial.outlines[actor]
    if later != answer.outline:
        return replace(answer, later_outline=later) if _is_other_success(alone, other, serial, actor) else answer
    if not _writes_nothing(alone, other, serial, actor):
        return answer
    first = words_of(alone.results[0])
    usual = first & words_of(again().results[0])
    refusal = QuietRefusal(usual, len(first - usual), words_of(serial.results[actor]))
    return replace(answer, quiet_refusal=refusal) if refusal.is_recognizable else answer


def words_of(served: ActorResult) -> Words:
    """Return the parts of a body, and of the query of a redirect. In JSON, they are the keys and ``key=value``."""
    response = served.response
    if response is None:
        return frozenset()
    words = set(_WORD.findall(_TIME_OR_ID.sub("", response.query)))
    if not response.is_json:
        return frozenset(words.union(_WORD.findall(_TIME_OR_ID.sub("", response.body))))
    for leaf in leaves_of(response.body):
        words |= {leaf.path, f"{leaf.path}={_TIME_OR_ID.sub('', leaf.text)}"}
    return frozenset(words)


def _has_success_status(served: ActorResult) -> bool:
    return served.response is not None and served.response.ending is Ending.ACCEPTED


def _is_other_success(alone: RequestRun, other: RequestRun, serial: RequestRun, actor: int) -> bool:
    """Return whether the second request of a serial run succeeds, although its outline is not the usual one.

    ``usual_answer`` describes the arguments. A success status does not prove it: a worker gets 200 with a job, and the
    next one 204. Nor does any write, since a refusal may add its caller to a waiting list.
    """
    results = (alone.results[0], serial.results[actor])
    usual = without_times(alone.changes)
    if not usual or not _has_success_status(results[1]):
        return False
    made = without_times((serial.changes - other.changes) + (other.changes - serial.changes))

    # It does all of its work again, and redirects to `/posts/hello-2` instead of `/posts/hello`.
    if {change.name for change in usual} <= {change.name for change in made}:
        return True
    # A refusal may redirect, too, or show the form again. So nothing less shows that such an answer is a success.
    if any(each.response and each.response.is_redirect for each in results):
        return False

    # It adds a line to a cart with 201, and then raises the quantity with 200.
    updated = {change.table for change in made if change.verb is ChangeType.UPDATE}
    if any(change.table in updated for change in usual):
        return True

    # It finds the "like" that it would have created and counted. A worker that registers and takes a job does more.
    only_adds = all(change.verb is ChangeType.INSERT or change.is_quantity for change in usual)
    not_created = inserted_tables(usual).keys() - inserted_tables(made).keys()
    return only_adds and any(any(lookups(alone, table)) for table in not_created)


def _writes_nothing(alone: RequestRun, other: RequestRun, serial: RequestRun, actor: int) -> bool:
    """Return whether the second request of a serial run skips its work. ``usual_answer`` describes the arguments.

    The rows do not prove that, since a request may store the same title again. Nor must all writes be absent, since
    even a refusal may write a log, or the time of the last visit. So the request must make fewer writes than alone.
    """
    leaves_rows_of_first = without_times(serial.changes) == without_times(other.changes)
    usual_writes = max(_count_writes(alone, 0), 1)  # the writes within a function of the database are not seen
    return leaves_rows_of_first and _count_writes(serial, actor) < usual_writes


def _count_writes(run: RequestRun, actor: int) -> int:
    writes = [each for each in run.statements if each.actor == actor and each.has_changed_rows]
    return sum(bool(each.effects.written_tables - SESSION_TABLES) for each in writes)


@dataclass(frozen=True)
class SerialBaseline:
    """The correct runs of two requests, A and B, with which their races are compared."""

    parts: Sequence[ActorPart]
    alone: Sequence[RequestRun]
    """A by itself, and B by itself."""
    serial: Sequence[RequestRun]
    """A then B, and B then A."""
    answers: Sequence[UsualAnswer]
    """What A answers if it is accepted, and what B does."""

    @property
    def recording(self) -> RecordedUnit:
        """The recording of A."""
        return self.parts[0].replayer.recording

    @property
    def second_response(self) -> Outcome | None:
        """The response that B gets after A."""
        return self.serial[0].results[1].response

    @cached_property
    def repeats(self) -> dict[ActorPart, RequestRun]:
        """Each request twice in a row, as far as that can be replayed. They run only on demand."""
        testbed = self.alone[0].testbed
        runs = {}
        for part in self.parts:
            with testbed.ignoring_obstacle([part]):
                runs[part] = testbed.run(part, part)
        return runs

    @property
    def literal(self) -> SerialBaseline:
        """The baseline as a regression test sees it; see ``UsualAnswer.literal``."""
        return replace(self, answers=[answer.literal for answer in self.answers])

    def refuses_repeat(self, actor: int) -> bool:
        """Return whether a request is refused if it follows itself."""
        run = self.repeats.get(self.parts[actor])
        return run is not None and not self.answers[actor].is_given_by(run.results[1])

    def accepted(self, run: RequestRun) -> list[bool]:
        """Return for A and for B whether it was accepted."""
        return [answer.is_given_by(result) for answer, result in zip(self.answers, run.results, strict=False)]

    def accepts_both(self, run: RequestRun) -> bool:
        return all(self.accepted(run))

    def refused(self, run: RequestRun) -> list[bool]:
        """Return for A and for B whether it was refused, and so may count as not having run."""
        return [not is_accepted for is_accepted in self.accepted(run)]

    @property
    def refuses_second(self) -> bool:
        """Whether two successes rule each other out: no serial order accepts both. A server error is no refusal."""
        has_failed = all(run.results[1 - first].has_failed for first, run in enumerate(self.serial))
        are_successes = all(answer.is_success for answer in self.answers)
        return are_successes and not has_failed and not any(map(self.accepts_both, self.serial))

    def accepts_too_many(self, run: RequestRun) -> bool:
        return self.accepts_both(run) and self.refuses_second

    def accepts_both_with_pause(self, steps: int) -> bool:
        """Return whether both requests are accepted if A takes so many steps, and then waits until B has ended."""
        testbed = self.alone[0].testbed
        return self.accepts_both(testbed.run(*self.parts, schedule=(0,) * steps + (1,)))

    def logs_in_too_often(self, run: RequestRun) -> bool:
        return run.logins > self.serial[0].logins

    @property
    def is_for_siblings(self) -> bool:
        """Whether each request changes or deletes a row that the other one does not, in the same table.

        For example, each request removes another admin of a team. If a serial run refuses the second request, the
        application has a rule that spans those rows: a team must keep one admin.
        """
        ours = _existing_rows_written(self.alone[0])
        theirs = _existing_rows_written(self.alone[1])
        return not {table for table, _ in ours - theirs}.isdisjoint(table for table, _ in theirs - ours)

    def nearest(self, changes: Changes) -> RequestRun:
        """Return the serial run that differs from these changes in the fewest cells and rows."""
        return min(self.serial, key=lambda run: distance(run.changes, changes))

    def with_logs(self) -> Self:
        alone = [run.with_logs() for run in self.alone]
        return replace(self, alone=alone, serial=[run.with_logs() for run in self.serial])


def _existing_rows_written(run: RequestRun) -> set[tuple[str, str]]:
    """Return the table and the key of each row that a run deletes, or changes in more than a time."""
    return {(each.table, each.row) for each in without_times(run.changes) if each.verb is not ChangeType.INSERT}


def refuses_second(serial: RequestRun, second_alone: RequestRun, tables: Collection[str]) -> bool:
    """Return whether A stops B, or makes it take another course. That chooses what to race, and ranks no outcome.

    A refusal may look like success, as with a flash message. The request then leaves the tables alone.
    """
    if serial.outlines[1] != second_alone.outlines[0]:
        return True
    writes = [each for each in serial.statements if each.actor == 1 and each.has_changed_rows]
    return all(statement.effects.written_tables.isdisjoint(tables) for statement in writes)


def write_differently(alone: Sequence[RequestRun]) -> bool:
    """Return whether the rows show which of two requests was made."""
    one, other = (without_times(run.changes) for run in alone)
    return one != other
