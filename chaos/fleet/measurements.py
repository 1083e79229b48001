"""How a run has gone, apart from whether it was correct. The summary, the picture and a user's hypotheses read this."""

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from chaos.fleet.history import Event


class Band(NamedTuple):
    """One turn of a fault."""

    name: str
    start_s: float
    end_s: float
    detail: str | None


@dataclass
class Measurements:
    """An *item* is a job, or an event of the feed. It is delivered when the service, or the store, first has it."""

    throughput: list[int] = field(default_factory=list)
    """For each second, the items that were delivered in it."""
    backlog: list[int] = field(default_factory=list)
    """For each second, the most items that were waiting or in progress."""
    latencies: list[tuple[float, float]] = field(default_factory=list)
    """For each delivered item, the second of its delivery, and the seconds since it was first offered."""
    calls: int = 0
    """The calls that were checked against the model, including those that were killed."""
    lock_errors: int = 0
    duplicates: int = 0
    """The deliveries of an item that had been delivered before."""
    dead: int = 0
    """The jobs that were dead at the end."""
    faults: list[Band] = field(default_factory=list)
    _offered_at: dict[object, float] = field(default_factory=dict, repr=False)

    @property
    def delivered(self) -> int:
        return len(self.latencies)

    @property
    def fault_counts(self) -> Counter[str]:
        return Counter(band.name for band in self.faults)

    def latency(self, percentile: float) -> float:
        """Return the seconds within which this share of the items was delivered, such as 99 of 100."""
        if not 0 <= percentile <= 100:
            raise ValueError(f"a percentile is from 0 to 100, not {percentile}")
        seconds = sorted(latency for _, latency in self.latencies) or [0.0]
        return seconds[round(percentile / 100 * (len(seconds) - 1))]

    def note(self, event: Event, backlog: int) -> None:
        now_s = event["at"] / 1000
        second = int(now_s)
        while len(self.backlog) <= second:
            self.backlog.append(backlog)
            self.throughput.append(0)
        self.backlog[second] = max(self.backlog[second], backlog)
        match event["kind"]:
            case "offer":
                self._offered_at.setdefault(event["id"], now_s)
            case "effect":
                self.throughput[second] += 1
                self.latencies.append((now_s, now_s - self._offered_at.pop(event["id"], now_s)))
            case "duplicate":
                self.duplicates += 1
            case "locked":
                self.lock_errors += 1
            case "fault":
                self.faults.append(Band(event["name"], event["since"] / 1000, now_s, event["detail"]))
