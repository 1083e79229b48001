"""The table of what was tried, which every report shows: one row for each file and technique."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from fencepost.report.outcomes import Outcome
from fencepost.results import Status, Verdict
from fencepost.stats import SCENARIOS, TOTAL, Stats

STATUS_LABELS = {
    Status.PASSED: "right",
    Status.SKIPPED: "not tried",
    Status.TIMED_OUT: "timed out",
    Status.WARNING: "advice",
    Status.KNOWN: "known",
    Status.ERROR: "unknown",
    Status.FAILED: "wrong",
}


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
    skipped: dict[str, list[str]] = field(default_factory=dict)
    """The skipped parts, grouped by the reason for skipping them."""
    timeouts: list[str] = field(default_factory=list)
    """Each part that timed out, followed by where it was at the time."""
    unseen_drivers: list[str] = field(default_factory=list)

    def add(self, outcome: Outcome) -> None:
        result = outcome.result
        self.worst_status = Status.worst([self.worst_status, result.status])
        self.checks += 1
        if result.failed:
            self.failures += 1
        self.seconds += result.seconds
        self.stats.update(result.stats)
        if result.status is Status.SKIPPED:
            self.skipped.setdefault(result.message, []).append(outcome.check.part)
        if result.status is Status.TIMED_OUT:
            self.timeouts.append(f"{outcome.check.part} {result.message}")
        self.unseen_drivers = sorted({*self.unseen_drivers, *result.unseen_drivers})

    @property
    def status(self) -> Status:
        """The status of the row. It is ``PASSED`` only if something was tried, with no timeout or unseen driver."""
        if self.worst_status.is_problem:
            return self.worst_status
        if self.unseen_drivers:
            return Status.ERROR
        if self.timeouts:
            return Status.TIMED_OUT
        return Status.PASSED if self.stats.tried_anything else Status.SKIPPED

    @property
    def label(self) -> str:
        return STATUS_LABELS[self.status]

    @property
    def description(self) -> str:
        """What was tried, and what was not."""
        phrases = _describe_stats(self.stats)
        if self.failures:
            phrases.append(f"{self.failures} of {self.checks} checks failed")
        # Next to a failure or an error, skipped parts would only distract, so leave them out there.
        if self.worst_status.found_nothing or self.worst_status is Status.WARNING:
            for reason, parts in self.skipped.items():
                phrases.append(f"not tried: {', '.join(parts)} ({reason})" if phrases else reason)
        if self.timeouts:
            phrases.append(f"timed out: {'; '.join(self.timeouts)}")
        if self.unseen_drivers:
            phrases.append(f"statements of {' and '.join(self.unseen_drivers)} are not seen")
        if self.status is Status.SKIPPED and not self.skipped:
            phrases.append("no call came to a place for a fault")
        return ", ".join(phrases)


def tabulate(outcomes: Iterable[Outcome]) -> list[Row]:
    """Return the rows, in the order of their first outcomes."""
    rows: dict[tuple[str, str], Row] = {}
    for outcome in outcomes:
        key = (outcome.file, outcome.check.technique)
        if key not in rows:
            rows[key] = Row(outcome.file, outcome.check.technique)
        rows[key].add(outcome)
    return list(rows.values())


def caveats(verdict: Verdict, rows: Sequence[Row]) -> str | None:
    """Say which techniques of a valid run timed out or were skipped. Return None if there is nothing to say."""
    if verdict is not Verdict.VALID:
        return None
    phrases = []
    if timed_out := {row.technique for row in rows if row.timeouts}:
        phrases.append(f"timed out before the end: {', '.join(sorted(timed_out))}")
    if skipped := {row.technique for row in rows if row.skipped or row.status is Status.SKIPPED}:
        phrases.append(f"not all was tried: {', '.join(sorted(skipped))}")
    return "; ".join(phrases) if phrases else None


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
            phrases.append(f"{count:,} of {total:,} {stat.key}")
        else:
            phrases.append(f"{count:,} {stat.label(count)}")
    return phrases
