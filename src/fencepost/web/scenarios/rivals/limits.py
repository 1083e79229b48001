"""Searches for the number of earlier requests after which an endpoint accepts exactly one more.

Most endpoints have no limit, so the search begins with a very long history. If the request is still accepted, that one
run is all it costs. Otherwise the history grows by powers of ten, and the last interval is bisected. That assumes that
a refused request stays refused. If not, no false alarm follows, since a serial run has to confirm the result.

If even the longest history refuses nobody, but makes the request store something else, the same search finds the point
at which that begins.
"""

import bisect
import functools
from collections.abc import Callable
from dataclasses import replace
from enum import Enum, auto

from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.scenarios.rivals.contentions import (
    Contention,
    Plenty,
    UnfitContention,
    contended_testbed,
)
from fencepost.web.scenarios.rivals.history import History

MAX_REQUESTS = 1_000_000
"""The longest history. Only sums and counters get that far."""

NO_HISTORY = "the request does not work with copies of the rows that it writes, so no limit could be reached"


class Answer(Enum):
    """What becomes of a request after a history."""

    ACCEPTED = auto()
    REFUSED = auto()
    MARKED = auto()
    """It is accepted, but stores something else than with plenty."""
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


def at_limit(copy: Copy, part: ActorPart, plenty: Plenty, history: History) -> Contention | None:
    """Return the contention in which a history leaves room for one request, or None if there is no limit.

    Raise ``UnfitContention`` if that cannot be told.
    """

    def answer(variant: History) -> Answer:
        return _answer(copy, part, plenty.with_scarcity(variant))

    answer_after = functools.cache(lambda requests: answer(replace(history, requests=requests)))

    def search(marked_as: Answer) -> History | None:
        def read(given: Answer) -> Answer:
            return marked_as if given is Answer.MARKED else given

        requests = last_accepted(lambda each: read(answer_after(each)), history.max_copies)
        if requests is None:
            return None
        if requests == 0:  # after one real request, it is accepted
            raise UnfitContention(NO_HISTORY)
        return _narrowed(replace(history, requests=requests), lambda each: read(answer(each)))

    # A refusal goes first. The last request that is accepted may also store something else, such as "sold out".
    found = search(marked_as=Answer.ACCEPTED) or search(marked_as=Answer.REFUSED)
    return plenty.with_scarcity(found) if found else None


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
            if contention.shortfall(run, part):
                return Answer.REFUSED
            return Answer.MARKED if contention.usual.differ_in(run) else Answer.ACCEPTED
    except UnfitContention:
        return Answer.FAILED
    raise UnfitContention(NO_HISTORY)  # the replay has given up, which takes too long to try again
