"""Searches for the number of earlier requests after which an endpoint accepts exactly one more.

Most endpoints have no limit, so the search begins with a very long history. If the request is still accepted, that one
run is all it costs. Otherwise the history grows by powers of ten, and the last interval is bisected. That assumes that
a refused request stays refused. If not, no false alarm follows, since a serial run has to confirm the result.
"""

import bisect
import contextlib
import functools
from collections.abc import Callable, Iterator
from dataclasses import replace
from enum import Enum, auto

from fencepost.web.data.findings import Scenario
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.rivals.contentions import (
    Contention,
    PreparedContention,
    UnfitContention,
    contended_testbed,
    plan_contentions,
    prepared_contention,
    scarce_name,
)
from fencepost.web.scenarios.rivals.history import History

MAX_REQUESTS = 1_000_000
"""The longest history. Only sums and counters get that far."""

NO_HISTORY = "the request does not work with copies of the rows that it writes, so no limit could be reached"


class Answer(Enum):
    """What becomes of a request after a history."""

    ACCEPTED = auto()
    REFUSED = auto()
    FAILED = auto()
    """The database rejects the rows, or the request raises an exception."""


def last_accepted(answer_after: Callable[[int], Answer], max_copies: int) -> int | None:
    """Return the most earlier requests after which one more is accepted, or None if there is no limit."""
    answer = functools.cache(answer_after)
    longest = MAX_REQUESTS
    while longest > max_copies and answer(longest) is Answer.FAILED:  # a number is too large for its type
        longest //= 10
    if answer(longest) is Answer.ACCEPTED:
        return None
    refused = 1
    while answer(refused) is Answer.ACCEPTED:
        refused *= 10
    accepted = refused // 10
    between = range(accepted + 1, refused)
    return accepted + bisect.bisect_left(between, 1, key=lambda requests: answer(requests) is not Answer.ACCEPTED)


def at_limit(copy: Copy, part: ActorPart, plain: Contention, history: History) -> Contention | None:
    """Return the contention in which a history leaves room for one request, or None if there is no limit.

    Raise ``UnfitContention`` if that cannot be told.
    """

    def answer(variant: History) -> Answer:
        return _answer(copy, part, plain.with_scarcity(variant))

    requests = last_accepted(lambda each: answer(replace(history, requests=each)), history.max_copies)
    if requests is None:
        return None
    if requests == 0:  # after one real request, it is accepted
        raise UnfitContention(NO_HISTORY)
    return plain.with_scarcity(_narrowed(replace(history, requests=requests), answer))


def _narrowed(history: History, answer: Callable[[History], Answer]) -> History:
    """Keep only the measure that has the limit, so that a finding does not blame a counter that rises with it."""
    if len(history.measures) > 1:
        for measure in sorted(history.measures):
            narrow = replace(history, measures=frozenset({measure}))
            exhausted = replace(narrow, growth=history.growth.only(measure), requests=history.requests + 1)
            if answer(exhausted) is Answer.REFUSED:
                return narrow
    return history


def _answer(copy: Copy, part: ActorPart, contention: Contention) -> Answer:
    try:
        with contended_testbed(copy, contention) as testbed, testbed.ignoring_obstacle([part]):
            run = testbed.run(part)
            if run.results[0].has_failed:
                return Answer.FAILED
            return Answer.REFUSED if contention.shortfall(run, part) else Answer.ACCEPTED
    except UnfitContention:
        return Answer.FAILED
    raise UnfitContention(NO_HISTORY)  # the replay has given up, which takes too long to try again


@contextlib.contextmanager
def contention_again(
    copy: Copy, part: ActorPart, once: RequestRun, scenario: Scenario, scarce: str | None
) -> Iterator[PreparedContention]:
    """Set up the contention of a finding for its regression test, perhaps after a fix.

    Raise ``NotExamined`` if there is no such contention.
    """
    reason = "nothing that it writes is shared" if scarce is None else f"no value of {scarce} is enough for just one"
    for contention in _candidates(copy, part, once, scenario, scarce):
        with contextlib.ExitStack() as stack:
            try:
                prepared = stack.enter_context(prepared_contention(copy, part, contention))
            except UnfitContention as unfit:
                reason = str(unfit)
                continue
            yield prepared
            return
    raise UnfitContention(f"cannot be made to compete, because {reason}")


def _candidates(
    copy: Copy, part: ActorPart, once: RequestRun, scenario: Scenario, scarce: str | None
) -> Iterator[Contention]:
    # A fix may have replaced the read with a conditional write, for which the examiner would plan no contention.
    plan = [*plan_contentions(once), *plan_contentions(once, includes_blind_writes=True), Contention(once=once)]
    plan = [contention for contention in plan if contention.scenario is scenario]
    yield from (contention for contention in plan if scarce_name(contention) == scarce)
    for plain in plan:
        if scarce is None or plain.scarcity is not None:
            continue
        with contextlib.suppress(UnfitContention):
            with prepared_contention(copy, part, plain) as prepared:
                growth = plain.growth(prepared.serial)
            measures = frozenset(measure for measure in growth.steps if str(measure) == scarce)
            if measures and (contention := at_limit(copy, part, plain, History(growth, measures))):
                yield contention
