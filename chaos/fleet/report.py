"""What a run prints: a summary with a column for each file, and the story of a problem."""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from chaos.fleet.history import Record, read_events
from chaos.fleet.judge import Judge, Problem
from chaos.fleet.system import Step, System
from chaos.runner import report
from model.calls import literal

MAX_CALLS_SHOWN = 8
MAX_CALLS_KEPT = 3000
INSTANT_MS = 50
RECENT_MS = 2000
"""A fault that has ended this shortly before a problem may have caused it."""


@dataclass
class Outcome:
    """A history that has been judged."""

    label: str
    file: Path
    system: System
    judge: Judge[Any]
    refuted: list[str] = field(default_factory=list)
    """The user's hypotheses that do not hold."""
    gaps: list[str] = field(default_factory=list)

    @property
    def verdict(self) -> str:
        return "invalid" if self.judge.problem or self.refuted else "unknown" if self.gaps else "valid"


def summary(outcomes: Sequence[Outcome], faults: Sequence[str]) -> Iterator[str]:
    columns = [_column(outcome, faults) for outcome in outcomes]
    widths = [max(map(len, column.values())) for column in columns]
    first_width = max(map(len, columns[0]))
    for name in columns[0]:
        cells = [column.get(name, "").rjust(width) for column, width in zip(columns, widths, strict=True)]
        yield "   ".join([name.ljust(first_width), *cells])


def _column(outcome: Outcome, faults: Sequence[str]) -> dict[str, str]:
    seen = outcome.judge.measurements
    items = outcome.system.items
    return {
        "": outcome.label,
        "calls checked": f"{seen.calls:,}",
        f"{items} delivered": f"{seen.delivered:,}",
        "duplicates dropped": f"{seen.duplicates:,}",
        **({"dead at the end": f"{seen.dead:,}"} if items == "jobs" and not outcome.judge.problem else {}),
        "lock errors": f"{seen.lock_errors:,}",
        "largest backlog": f"{max(seen.backlog, default=0):,}",
        "latency, median": f"{seen.latency(50):.2f} s",
        "latency, 99%": f"{seen.latency(99):.2f} s",
        **{f"fault: {name}": str(seen.fault_counts[name]) for name in faults},
        "verdict": outcome.verdict,
    }


@dataclass(frozen=True)
class Story:
    """The calls that have led to a problem, in the order in which they took effect."""

    of_its_items: Sequence[tuple[Record, Step[Any]]]
    latest: Sequence[tuple[Record, Step[Any]]]

    @classmethod
    def of(cls, outcome: Outcome, problem: Problem) -> Story:
        """Judge the history again, since only now it is known which calls matter."""
        of_its_items: deque[tuple[Record, Step[Any]]] = deque(maxlen=MAX_CALLS_KEPT)
        latest = of_its_items.copy()

        def keep(record: Record, step: Step[Any]) -> None:
            latest.append((record, step))
            if any(item in problem.items for item in step.items):
                of_its_items.append((record, step))

        Judge(outcome.judge.target, outcome.system.replay(), keep).read(read_events(outcome.file))
        return cls(list(of_its_items), list(latest))


def describe_problem(outcome: Outcome, problem: Problem, story: Story) -> str:
    calls = list(story.of_its_items)[-MAX_CALLS_SHOWN:]
    lines = [((record.last_commit or record.invocation)["at"], _call_line(record, step)) for record, step in calls]
    spans = [
        (record.invocation["at"], min(problem.at_ms, record.end["at"] if record.end else problem.at_ms))
        for record, _ in calls
    ]
    spans.append((problem.at_ms - RECENT_MS, problem.at_ms))
    for event in read_events(outcome.file):
        if event["kind"] == "fault" and any(event["since"] <= end and start <= event["at"] for start, end in spans):
            detail = f": {event['detail']}" if event["detail"] else ""
            until = f" until {event['at'] / 1000:.2f} s" if event["at"] > event["since"] + INSTANT_MS else ""
            lines.append((event["since"], f"{'fault':<11} {event['name']}{until}{detail}"))
    timeline = [f"{at_ms / 1000:7.2f} s  {text}" for at_ms, text in sorted(lines, key=lambda line: line[0])]
    return report(f"error at {problem.at_ms / 1000:.2f} s: {problem.message}", timeline)


def _call_line(record: Record, step: Step[Any]) -> str:
    if record.end and record.has_returned:
        verb = "sends" if record.function == "claim" and record.end.get("result") else "returns"
        ending = f"raises {record.end['error']}" if "error" in record.end else f"{verb} {literal(record.end['result'])}"
    else:
        ending = f"killed at {record.hook}" if record.hook else "has no result"
    return f"{record.who:<11} {step.call or f'{record.function}()'}  # {ending}"
