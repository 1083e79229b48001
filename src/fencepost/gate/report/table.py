"""The summary table that every report shows, with one row for each file and technique."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations_with_replacement

from fencepost.base.text import counted, listed
from fencepost.base.verdicts import Verdict
from fencepost.gate.explored import ExploredGroup, ExploredRace, Workload, by_workload, is_pair
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Check, Status
from fencepost.gate.stats import SCENARIOS, TOTAL, Stats

STATUS_LABELS = {
    Status.PASSED: "passed",
    Status.SKIPPED: "skipped",
    Status.WARNING: "warning",
    Status.KNOWN: "known failure",
    Status.ERROR: "error",
    Status.FAILED: "failed",
}

MAX_NAMED_PAIRS = 6  # ``verdict.json`` has all of them


@dataclass
class Row:
    """The sum of the checks that one technique ran on one file."""

    file: str
    technique: str
    worst_status: Status = Status.PASSED
    checks: int = 0
    failures: int = 0
    seconds: float = 0
    stats: Stats = field(default_factory=Stats)
    explored: list[ExploredRace] = field(default_factory=list)
    skipped: dict[str, list[str]] = field(default_factory=dict)
    """The skipped parts, grouped by the reason for skipping them."""
    has_skipped_work: bool = False
    """Whether a part was skipped although it applies to the file."""
    unseen_drivers: list[str] = field(default_factory=list)
    reuse_obstacle: str = ""
    unfinished: int = 0
    """The number of selected checks that have no outcome, because the run was stopped."""
    stopped_at_accepted: int = 0
    """The number of checks that ended at an accepted finding, and so may have missed others."""

    def add(self, outcome: CheckOutcome) -> None:
        result = outcome.result
        self.worst_status = Status.worst([self.worst_status, result.status])
        self.checks += 1
        if result.failed:
            self.failures += 1
        if outcome.is_accepted and result.stopped_at_finding:
            self.stopped_at_accepted += 1
        self.seconds += result.seconds
        self.stats.update(result.stats)
        self.explored += result.explored
        self.reuse_obstacle = self.reuse_obstacle or result.reuse_obstacle
        if result.status is Status.SKIPPED:
            self.skipped.setdefault(result.message, []).append(outcome.check.detail)
            self.has_skipped_work |= result.is_applicable
        self.unseen_drivers = sorted({*self.unseen_drivers, *result.unseen_drivers})

    @property
    def status(self) -> Status:
        """The status of the row. It is ``PASSED`` only if something was tried, with no unseen driver."""
        if self.worst_status.is_problem:
            return self.worst_status
        if self.unseen_drivers:
            return Status.ERROR
        return Status.PASSED if self.stats.tried_anything else Status.SKIPPED

    @property
    def is_incomplete(self) -> bool:
        """Whether the run was stopped before the checks had finished or found anything."""
        return self.unfinished > 0 and self.status.found_nothing

    @property
    def has_limit(self) -> bool:
        """Whether the method has left out something that could go wrong."""
        if self.stopped_at_accepted:
            return True
        return self.has_skipped_work or (self.status is Status.SKIPPED and not self.skipped)

    @property
    def label(self) -> str:
        return "incomplete" if self.is_incomplete else STATUS_LABELS[self.status]

    @property
    def description(self) -> str:
        """What the checks covered, and what they left out."""
        return self._describe(is_brief=False)

    @property
    def brief_description(self) -> str:
        """The same in a line or two, with counts in place of lists."""
        return self._describe(is_brief=True)

    @property
    def verbose_description(self) -> str:
        """``description``, and what has made the checks slow."""
        if self.reuse_obstacle and self.status is not Status.SKIPPED:
            return f"{self.description}; handles are not reused, since {self.reuse_obstacle}"
        return self.description

    def _describe(self, *, is_brief: bool) -> str:
        phrases = []
        is_all_skipped = self.status is Status.SKIPPED and bool(self.skipped)  # then the reason says it all
        if not is_all_skipped and (counts := _describe_stats(self.stats)):
            phrases.append(", ".join(counts))
        if self.failures:
            share = f"{self.failures:,} of " if self.failures < self.checks else ""
            phrases.append(f"{share}{counted(self.checks, 'check')} failed")
        # Next to a failure or an error, the details of the coverage would only distract, so leave them out there.
        if self.worst_status.found_nothing or self.worst_status is Status.WARNING:
            phrases += [stat.explanation for stat, count in self.stats.items() if count and stat.explanation]
            phrases += _summarize_explored(self.explored) if is_brief else describe_explored(self.explored)
            phrases += self._describe_skips(is_whole_row=not phrases, is_brief=is_brief)
        if self.stopped_at_accepted:
            phrases.append(f"{counted(self.stopped_at_accepted, 'check')} stopped at an accepted finding")
        if self.unfinished:
            phrases.append(f"{counted(self.unfinished, 'check')} did not finish")
        if self.unseen_drivers:
            phrases.append(f"cannot intercept {' or '.join(self.unseen_drivers)}")
        return "; ".join(phrases)

    def _describe_skips(self, *, is_whole_row: bool, is_brief: bool) -> list[str]:
        if not self.skipped:
            return ["no call reached a failpoint"] if self.status is Status.SKIPPED else []
        if is_whole_row and len(self.skipped) == 1 and self.status is Status.SKIPPED:
            return list(self.skipped)
        count = sum(map(len, self.skipped.values()))
        if is_brief and count > 1:
            reason = next(iter(self.skipped)) if len(self.skipped) == 1 else "-v says why"
            return [f"skipped {count:,} checks ({reason})"]
        return [f"skipped {', '.join(parts)} ({reason})" for reason, parts in self.skipped.items()]


def tabulate(outcomes: Iterable[CheckOutcome], unfinished: Iterable[tuple[str, Check]] = ()) -> list[Row]:
    """Return the rows, in the order of their first outcomes. A technique without any outcome has no row."""
    rows: dict[tuple[str, str], Row] = {}
    for outcome in outcomes:
        key = (outcome.file, outcome.check.technique)
        if key not in rows:
            rows[key] = Row(outcome.file, outcome.check.technique)
        rows[key].add(outcome)
    for file, check in unfinished:
        if row := rows.get((file, check.technique)):
            row.unfinished += 1
    return list(rows.values())


def caveats(verdict: Verdict, rows: Sequence[Row]) -> str | None:
    """Say which techniques of a valid run have met a limit, or return None if there are none.

    Scripts read the ``verdict:`` line, so the words up to the colon must not change.
    """
    if verdict is not Verdict.VALID:
        return None
    has_run = {row.technique for row in rows if row.status is not Status.SKIPPED}
    limited = sorted({row.technique for row in rows if row.has_limit})
    names = [f"part of {technique}" if technique in has_run else technique for technique in limited]
    return f"not all was tried: {', '.join(names)}" if names else None


def verdict_with_caveats(verdict: Verdict, rows: Sequence[Row]) -> str:
    """Return the verdict, followed by any caveats in parentheses."""
    limits = caveats(verdict, rows)
    return f"{verdict} ({limits})" if limits else str(verdict)


def _describe_stats(stats: Stats) -> list[str]:
    total = stats[TOTAL]
    others = [stat for stat in stats if stat not in (SCENARIOS, TOTAL)]
    phrases = []
    for stat in [SCENARIOS, *others]:  # scenarios first, since everything else happens within them
        count = stats[stat]
        if not count:
            continue
        if stat.is_share and total:
            phrases.append(f"{count:,} of {total:,} {stat.label(total)}")
        else:
            phrases.append(f"{count:,} {stat.label(count)}")
    return phrases


def _summarize_explored(races: Sequence[ExploredRace]) -> list[str]:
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
