"""Says in the table for which concurrent calls all schedules were explored."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations_with_replacement

from fencepost.base.text import counted, listed
from fencepost.gate.explored import ExploredGroup, ExploredRace, Workload, by_workload, is_pair

MAX_NAMED_PAIRS = 6  # ``verdict.json`` has all of them


def summarize_explored(races: Sequence[ExploredRace]) -> list[str]:
    """Say only how many of the races were explored completely, and how many up to each bound."""
    groups = sorted((ExploredGroup([race]) for race in races), key=_rank)
    counts = Counter(map(_extent, groups))
    extents = [f"{extent} in {counted(count, 'race')}" for extent, count in counts.items()]
    phrases = [", ".join(extents)] if extents else []
    if any(race.polled for race in races):
        phrases.append("polling loops were cut short")
    return phrases


def describe_explored(races: Sequence[ExploredRace]) -> list[str]:
    """Return one phrase for each extent to which races were explored, the best first."""
    by_extent: dict[str, list[ExploredGroup]] = {}
    for group in sorted(_groups(races), key=_rank):
        by_extent.setdefault(_extent(group), []).append(group)
    phrases = [f"{extent}: {', '.join(_subjects(groups))}" for extent, groups in by_extent.items()]
    if polling := {name for race in races if race.polled for actor in race.workload for name in actor}:
        phrases.append(f"polling loops were cut short in races of {listed(sorted(polling))}")
    return phrases


def _groups(races: Sequence[ExploredRace]) -> list[ExploredGroup]:
    """Return a group for each pair of operations. Group the other races by their number of actors, and by extent."""
    pairs = [group for workload, group in by_workload(races).items() if is_pair(workload)]
    others: dict[tuple[int, str], list[ExploredRace]] = {}
    for race in races:
        if not is_pair(race.workload):
            others.setdefault((len(race.workload), _extent(ExploredGroup([race]))), []).append(race)
    return [*pairs, *(ExploredGroup(others[key]) for key in sorted(others))]


def _rank(group: ExploredGroup) -> tuple[bool, int]:
    return (not group.is_complete, -(group.preemption_bound or 0))


def _extent(group: ExploredGroup) -> str:
    if group.is_complete:
        return "all schedules"
    if group.preemption_bound:  # the schedules without any preemption are only the serial orders
        return f"up to {counted(group.preemption_bound, 'preemption')}"
    return "some schedules"


def _subjects(groups: Iterable[ExploredGroup]) -> list[str]:
    pairs = {}
    others = []
    for group in groups:
        workload = group.races[0].workload
        if is_pair(workload):
            pairs[workload] = group.scenarios
        elif len(workload) == 2:
            others.append(f"{counted(len(group.races), 'race')} with a sequence of calls")
        else:
            others.append(f"{counted(len(group.races), 'race')} of three calls")
    return [_describe_pairs(pairs), *others] if pairs else others


def _describe_pairs(scenarios: Mapping[Workload, int]) -> str:
    operations = sorted({name for workload in scenarios for (name,) in workload})
    all_pairs = list(combinations_with_replacement(operations, 2))
    if len(operations) > 1 and len(scenarios) == len(all_pairs):
        names = f"every pair of {listed(operations)}"
    else:
        pairs = [f"{one}+{other}" for (one,), (other,) in scenarios]
        if len(pairs) > MAX_NAMED_PAIRS:
            pairs[MAX_NAMED_PAIRS - 1 :] = [f"{len(pairs) - MAX_NAMED_PAIRS + 1} more pairs"]
        names = listed(pairs)
    fewest = min(scenarios.values())
    most = max(scenarios.values())
    lower_end = f"{fewest:,} to " if fewest < most else ""
    each = " each" if len(scenarios) > 1 else ""
    return f"{names} ({lower_end}{counted(most, 'scenario')}{each})"
