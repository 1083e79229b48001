"""Lets several lists take turns, so that a budget which covers only a few items reaches all of the lists."""

from collections.abc import Iterable, Iterator, Sequence


def round_robin[ItemT](groups: Iterable[Sequence[ItemT]]) -> Iterator[ItemT]:
    """Yield the first item of each group, then the second one of each, and so on. Take each group only when needed."""
    seen = []
    for group in groups:
        yield from group[:1]
        seen.append(group)
    for index in range(1, max(map(len, seen), default=0)):
        yield from (group[index] for group in seen if index < len(group))
