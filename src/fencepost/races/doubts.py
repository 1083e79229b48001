"""The reasons to doubt a race in which no schedule fails. Each has a weight, and a gap can be declared."""

import os
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import PurePath
from typing import Self

from fencepost.base.text import counted, one_line, shorten
from fencepost.base.verdicts import Weight
from fencepost.schedules.executions import ACTOR_NAMES, Gap, Request
from fencepost.schedules.search import Coverage

REQUEST_WIDTH = 80

_GAPS = {
    Gap.HIDDEN_COMMIT: (
        "`{request}` of actor {actor} is one step and possibly commits by itself, so no other actor could run between "
        "its writes and their commit; send the statements and the COMMIT separately"
    ),
    Gap.PARALLEL_REQUESTS: (
        "actor {actor} runs several statements at once, which were explored only in the order in which they arrived; "
        "run them one after the other"
    ),
    Gap.LONG_LOOP: (
        "the loop of actor {actor} around `{request}` was taken for a wait, so its later rounds were not interleaved; "
        "let it take fewer rounds"
    ),
}


@dataclass(frozen=True)
class Doubt:
    """What a race has to say, apart from a failure."""

    weight: Weight
    text: str
    """The cause, and what removes it."""
    subject: str = ""
    """For a gap, what ``unchecked=`` must name: an absolute path, a table, or a word such as ``cache``."""
    is_declared: bool = False

    @property
    def name(self) -> str:
        """The entry of ``unchecked=`` to suggest. It has no directory, since a test gets a new one in each run."""
        return os.path.basename(self.subject.rstrip("/"))

    def given(self, unchecked: Collection[str]) -> Self:
        """Return the doubt as advice if the user has declared it."""
        if self.weight is Weight.GAP and any(map(self._is_named_by, unchecked)):
            return replace(self, weight=Weight.ADVICE, is_declared=True)
        return self

    def _is_named_by(self, entry: str) -> bool:
        if entry in (self.name, self.subject):  # a name may have brackets, so an entry also matches literally
            return True
        if not os.path.isabs(self.subject):
            return False
        path = PurePath(self.subject)
        patterns = [os.path.realpath(entry), *([entry] if PurePath(entry).parts else [])]  # "." is no valid pattern
        return any(each.match(pattern) for each in (path, *path.parents) for pattern in patterns)


def doubts_about(coverage: Coverage) -> Iterator[Doubt]:
    """Yield the reasons why a search has not covered all interleavings."""
    for gap in Gap:
        if action := coverage.gaps.get(gap):
            request = describe_request(action.request) if action.request else ""
            text = _GAPS[gap].format(actor=ACTOR_NAMES[action.actor], request=request)
            yield Doubt(gap.weight, f"not complete: {text}", subject=gap.name.lower().replace("_", "-"))
    if not coverage.is_exhausted:
        text = f"not complete: no race in {counted(coverage.schedules, 'schedule')}"
        if coverage.preemption_bound is not None:
            text += f", which cover all with up to {counted(coverage.preemption_bound, 'preemption')}"
        yield Doubt(Weight.ADVICE, f"{text} (raise budget= or max_preemptions= to explore more)")


def describe_gaps(doubts: Iterable[Doubt], unchecked: Collection[str]) -> str:
    """Return the message for a race that has gaps. It ends with the argument that would declare them all."""
    gaps = [doubt for doubt in doubts if doubt.weight is Weight.GAP]
    names = list(dict.fromkeys([*unchecked, *(gap.name for gap in gaps)]))
    lines = [
        "no schedule fails, but a race may hide in what was not checked:",
        *(f"- {one_line(gap.text)}" for gap in gaps),
        one_line(f"to go without that check, pass unchecked={names!r} to race()"),
    ]
    return "\n".join(lines)


def describe_request(request: Request) -> str:
    return one_line(shorten(request.text, REQUEST_WIDTH))
