"""Sets up the contention of a finding once more for its regression test, which knows only its kind and its scarcity."""

import contextlib
from collections.abc import Iterator

from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.rivals.contentions import (
    Contention,
    Plenty,
    PreparedContention,
    UnfitContention,
    plan_contentions,
    prepared_contention,
    scarce_name,
)
from fencepost.web.scenarios.rivals.history import History
from fencepost.web.scenarios.rivals.limits import at_limit
from fencepost.web.scenarios.rivals.rival import RivalKind

_WITH_SAME_KEY = {RivalKind.FRESH_KEY: None, RivalKind.SHARED_NAME: None, RivalKind.USER_WITH_FRESH_KEY: RivalKind.USER}
"""The kind of rival from which each one with a fresh key is derived."""


@contextlib.contextmanager
def contention_again(
    copy: Copy, part: ActorPart, once: RequestRun, kind: RivalKind | None, scarce: str | None
) -> Iterator[PreparedContention]:
    """Set up a contention, perhaps after a fix. Raise ``NotExamined`` if there is no such contention."""
    reason = "nothing that it writes is shared" if scarce is None else f"no value of {scarce} is enough for just one"
    plain = _plain_contentions(copy, part, once, kind)
    for contention in plain if scarce is None else _with_scarcity(copy, part, plain, scarce):
        with contextlib.ExitStack() as stack:
            try:
                prepared = stack.enter_context(prepared_contention(copy, part, contention))
            except UnfitContention as unfit:
                reason = str(unfit)
                continue
            if kind is RivalKind.SIBLING and not prepared.interferes:  # the finding had another sibling
                continue
            if kind is RivalKind.SHARED_NAME and not prepared.accepts_second:  # or another name
                continue
            yield prepared
            return
    raise UnfitContention(f"cannot be made to compete, because {reason}")


def _plain_contentions(copy: Copy, part: ActorPart, once: RequestRun, kind: RivalKind | None) -> list[Contention]:
    typed = part.replayer.recording.typed_words
    # A fix may have replaced the read with a conditional write, for which the examiner would plan no contention.
    if kind in _WITH_SAME_KEY:
        plan = []
        for plenty in _plenties(copy, part, _plain_contentions(copy, part, once, _WITH_SAME_KEY[kind])):
            plan += plenty.with_fresh_keys(typed) + plenty.with_fresh_keys(typed, includes_blind_writes=True)
    else:
        plan = plan_contentions(once, typed) + plan_contentions(once, typed, includes_blind_writes=True)
    return [contention for contention in plan if contention.kind is kind]


def _plenties(copy: Copy, part: ActorPart, contentions: list[Contention]) -> Iterator[Plenty]:
    for contention in contentions:
        try:
            with prepared_contention(copy, part, contention) as prepared:
                plenty = Plenty(contention, prepared.serial, prepared.alone)
        except UnfitContention:
            continue
        yield plenty


def _with_scarcity(copy: Copy, part: ActorPart, plain: list[Contention], scarce: str) -> Iterator[Contention]:
    plenties = []
    for plenty in _plenties(copy, part, plain):
        plenties.append(plenty)
        yield from (contention for contention in plenty.guesses if scarce_name(contention) == scarce)
    for plenty in plenties:
        growth = plenty.growth
        measures = frozenset(measure for measure in growth.steps if str(measure) == scarce)
        with contextlib.suppress(UnfitContention):
            if measures and (contention := at_limit(copy, part, plenty, History(growth, measures))):
                yield contention
