"""What two requests do without a race, and whether a request in a race was accepted or refused.

The status usually says which, or the target of a redirect. But an application may also refuse *quietly*, with
``200 {"ok": false}`` or with a page that says "already used". No list of words recognizes that. A serial run does: if
the second request writes nothing and answers differently than it does by itself, that answer is a refusal.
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
from fencepost.web.execution.changes import Changes, ChangeType, distance, without_times
from fencepost.web.execution.testbed import RequestRun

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
    """What a request answers by itself."""

    outline: str
    quiet_refusal: QuietRefusal | None = None

    def is_given_by(self, served: ActorResult) -> bool:
        if served.outline != self.outline:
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
    answer = UsualAnswer(alone.outlines[0])
    if serial.outlines[actor] != answer.outline or not _writes_nothing(alone, other, serial, actor):
        return answer
    first = words_of(alone.results[0])
    usual = first & words_of(again().results[0])
    refusal = QuietRefusal(usual, len(first - usual), words_of(serial.results[actor]))
    return UsualAnswer(answer.outline, refusal) if refusal.is_recognizable else answer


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
    """What A answers by itself, and what B does."""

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

    def refuses_repeat(self, actor: int) -> bool:
        """Return whether a request gets another response than usual if it follows itself."""
        run = self.repeats.get(self.parts[actor])
        return run is not None and not self.answers[actor].is_given_by(run.results[1])

    def accepted(self, run: RequestRun) -> list[bool]:
        """Return for A and for B whether it got the response that it gets by itself."""
        return [answer.is_given_by(result) for answer, result in zip(self.answers, run.results, strict=False)]

    def accepts_both(self, run: RequestRun) -> bool:
        return all(self.accepted(run))

    def refused(self, run: RequestRun) -> list[bool]:
        """Return for A and for B whether it may count as not having run.

        Not every unusual response is a refusal. A view may answer 201 if it creates a line in a cart, and 200 if it
        raises the quantity of that line.
        """
        accepted = self.accepted(run)
        return [not accepted[actor] and not self._works_with(run.outlines[actor], actor) for actor in (0, 1)]

    def _works_with(self, outline: str, actor: int) -> bool:
        """Return whether a request that comes second gets this response, and does some work with it."""
        serial = self.serial[1 - actor]
        response = serial.results[actor].response
        is_success = response is not None and response.ending is Ending.ACCEPTED and response.outline == outline
        return is_success and not _writes_nothing(self.alone[actor], self.alone[1 - actor], serial, actor)

    @property
    def refuses_second(self) -> bool:
        """Whether the requests rule each other out: no serial order accepts both. A server error is no refusal."""
        has_failed = all(run.results[1 - first].has_failed for first, run in enumerate(self.serial))
        return not has_failed and not any(map(self.accepts_both, self.serial))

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
    """Return whether B is refused if it runs after A.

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
