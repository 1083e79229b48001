"""How a run was asked for, and what the results of all checks come to: a table, and one of three words."""

import shlex
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from fencepost.guard.policy import Policy
from fencepost.model.explore import SCENES
from fencepost.runner import Check, Result, did_something, unseen

UNJUDGED = "unjudged"
"""Takes the place of a technique where a file cannot be judged at all."""
STATUS = {"valid": 0, "invalid": 1, "unknown": 2}
"""The exit status of each verdict."""


@dataclass(frozen=True)
class Settings:
    """``jobs``: how many checks are made at a time. ``exercises``: by its path, which exercise a file solves.
    ``failed``: the checks that failed last time. ``whole``: whether each check of the files is made. ``known``: bugs
    that are no news, each as FILE::TECHNIQUE; ``pin``: whether what is found is printed so.
    """

    seed: int
    results: str
    effort: float = 1
    jobs: int = 1
    strict: bool = False
    whole: bool = False
    issue: bool = False
    known: Collection[str] = ()
    pin: bool = False
    exercises: Mapping[str, str] = field(default_factory=dict)
    failed: Sequence[str] = ()
    policy: Policy = field(default_factory=Policy)
    project: str = "."  # the directory of pyproject.toml
    arguments: Sequence[str] = ()  # the options, beside seed and effort, that it takes to repeat a check

    @property
    def grave(self) -> tuple[str, ...]:
        """The verdicts on a check that are told as failures."""
        return ("wrong", "unknown", "advice") if self.strict else ("wrong", "unknown")


class Outcome(NamedTuple):
    """A check and its result. ``test`` is its name for pytest: PATH::TECHNIQUE[PART]."""

    test: str
    check: Check
    result: Result
    label: str = ""  # the name of its file, if the base name will not do
    arguments: tuple[str, ...] = ()

    @property
    def file(self) -> str:
        return self.label or self.path.name

    @property
    def path(self) -> Path:
        return Path(self.test.partition("::")[0])

    @property
    def again(self) -> str:
        """The command that runs the check as it was run."""
        effort = [] if self.check.effort == 1 else ["--effort", repr(self.check.effort).removesuffix(".0")]
        test = str(self.path) if self.check.technique == UNJUDGED else self.test
        return shlex.join(["fencepost", "gate", test, "--seed", str(self.check.seed), *effort, *self.arguments])


@dataclass
class Row:
    """What one technique did on one file."""

    file: str
    technique: str
    verdict: str = "right"
    checks: int = 0
    failures: int = 0
    seconds: float = 0
    did: Counter[str] = field(default_factory=Counter)
    untried: dict[str, list[str]] = field(default_factory=dict)  # by the reason: the parts in which it did nothing
    timed_out: list[str] = field(default_factory=list)  # each part whose time ran out, and where it was then
    unseen_drivers: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        return f"{self.technique:<11} {self.word:<9} {self.seconds:>5.1f} s  {self.tried}"

    @property
    def tried(self) -> str:
        """What was counted, and what was left undone."""
        parts = []
        for word, count in sorted(self.did.items(), key=lambda each: each[0] != SCENES):  # the others are done in them
            if word in (SCENES, "steps") and count and self.did["of"]:
                parts.append(f"{count:,} of {self.did['of']:,} {word}")
            elif word != "of" and count:
                parts.append(_counted(count, word))
        if self.failures:
            parts.append(f"{self.failures} of {self.checks} checks failed")
        if self.verdict in ("right", "advice"):
            for reason, untried in self.untried.items():
                parts.append(f"not tried: {', '.join(untried)} ({reason})" if parts else reason)
        if self.timed_out:
            parts.append(f"timed out: {'; '.join(self.timed_out)}")
        if self.unseen_drivers:
            parts.append(f"statements of {' and '.join(self.unseen_drivers)} are not seen")
        if self.word == "not tried" and not self.untried:
            parts.append("no call came to a place for a fault")
        return ", ".join(parts)

    @property
    def word(self) -> str:
        """``right`` only if the checks could see what they tried, and came to their end."""
        if self.verdict != "right":
            return self.verdict
        if self.unseen_drivers:
            return "unknown"
        if self.timed_out:
            return "timed out"
        return "right" if did_something(self.did) else "not tried"


def _counted(count: int, words: str) -> str:
    first, space, rest = words.partition(" ")
    one = {"processes": "process", "copies": "copy"}.get(first, first.removesuffix("s"))
    return f"{count:,} {one if count == 1 else first}{space}{rest}"


GRAVITY = ("right", "advice", "known", "unknown", "wrong")
"""Of several verdicts, the last of these counts."""


def table(outcomes: Iterable[Outcome]) -> list[Row]:
    """A row for each technique and file."""
    rows: dict[tuple[str, str], Row] = {}
    for outcome in outcomes:
        result, which = outcome.result, (outcome.file, outcome.check.technique)
        row = rows.setdefault(which, Row(*which))
        row.verdict = max(row.verdict, result.verdict, key=GRAVITY.index)
        row.checks += 1
        row.failures += result.failed
        row.seconds += result.seconds
        row.did.update(result.did)
        if result.verdict == "right" and result.headline:
            row.untried.setdefault(result.headline, []).append(outcome.check.part)
        if result.timed_out:
            row.timed_out.append(f"{outcome.check.part} {result.timed_out}")
        row.unseen_drivers = sorted({*row.unseen_drivers, *result.unseen_drivers})
    return list(rows.values())


def blind_spots(outcomes: Sequence[Outcome]) -> list[str]:
    """Why one file cannot be called valid, although none of its checks has failed."""
    results = [outcome.result for outcome in outcomes]
    if any(result.failed for result in results):
        return []
    if drivers := sorted({driver for result in results for driver in result.unseen_drivers}):
        return [
            f"{outcomes[0].file}: {unseen(drivers)}. It sees sqlite3, psycopg 3, asyncpg, and Redis clients in Python"
        ]
    writers = {result.writer for result in results if result.writer}
    writers -= {operation for result in results for operation in result.disturbed}
    writers -= {result.writer for result in results if result.verdict != "right"}  # a known failure disturbed it
    reasons = []
    for writer in sorted(writers):
        why = {
            f"{outcome.check.technique}: {_why_not_disturbed(outcome.result)}"
            for outcome in outcomes
            if outcome.result.writer == writer
        }
        problem = f"{writer} writes, but no check injected a fault or a rival into it"
        reasons.append(f"{outcomes[0].file}: {problem} ({', '.join(sorted(why))})")
    return reasons


def _why_not_disturbed(result: Result) -> str:
    return "timed out" if result.timed_out else result.headline or "no statement or file access was seen"


def caveats(word: str, rows: Sequence[Row]) -> str:
    """What must be said beside the verdict ``valid``."""
    timed_out = sorted({row.technique for row in rows if row.timed_out})
    untried = sorted({row.technique for row in rows if row.untried or row.word == "not tried"})
    parts = []
    if timed_out:
        parts.append(f"timed out before the end: {', '.join(timed_out)}")
    if untried:
        parts.append(f"not all was tried: {', '.join(untried)}")
    return f" ({'; '.join(parts)})" if parts and word == "valid" else ""


def verdict(outcomes: Sequence[Outcome], expected: int, *, strict: bool) -> str:
    """``invalid`` if a promise is broken; ``unknown`` if a check is missing or has no answer, or nothing was tried."""
    verdicts = {outcome.result.verdict for outcome in outcomes}
    tried = any(did_something(outcome.result.did) or outcome.result.verdict == "advice" for outcome in outcomes)
    if "wrong" in verdicts or (strict and "advice" in verdicts):
        return "invalid"
    return "valid" if tried and len(outcomes) == expected and "unknown" not in verdicts else "unknown"


def advice(outcomes: Iterable[Outcome]) -> Iterator[str]:
    """What is not demanded but wise, a line each; for a technique without clauses, only its first finding."""
    pieces: dict[tuple[str, str], str] = {}
    for each in outcomes:
        if each.result.verdict == "advice":
            sentence = " ".join(each.result.clauses)
            line = f"  {each.file}: {each.result.headline if each.result.harm or not sentence else sentence}"
            pieces.setdefault((each.file, sentence or each.check.technique), line)
    if pieces:
        count = _counted(len(pieces), "pieces of advice")
        yield from ("", f"{count}, without effect on the verdict; the report has reasons and programs:")
        yield from pieces.values()


def distinct(outcomes: Iterable[Outcome]) -> list[list[Outcome]]:
    """What was found, each with all checks that found just this."""
    found: dict[object, list[Outcome]] = {}
    for outcome in outcomes:
        found.setdefault((outcome.file, outcome.result.headline, *outcome.result.program), []).append(outcome)
    return list(found.values())


def findings(outcomes: Iterable[Outcome], grave: Collection[str]) -> list[Outcome]:
    """What is told: the first finding of each technique and harm, but nothing twice; the worst first."""
    told: dict[object, Outcome] = {}
    for first, *_ in distinct(outcome for outcome in outcomes if outcome.result.verdict in grave):
        told.setdefault((first.file, first.check.technique, first.result.verdict, first.result.harm), first)
    return sorted(told.values(), key=lambda each: each.result.harm)


def disk(outcome: Outcome) -> str:
    """The folder, below that of the report, with the files that show this failure."""
    return f"disk-{outcome.file.removesuffix('.py').strip('/').replace('/', '-')}-{outcome.check.technique}"


def told(outcome: Outcome) -> Iterator[str]:
    """A failure, as it is printed: what differs, the program, the clause, and how to see it again."""
    result = outcome.result
    yield result.headline
    yield from (f"    {line}" for line in result.program)
    yield from (f"  clause: {clause}" for clause in result.clauses)
    if result.followed:
        yield f"  judged as what it does otherwise: MODEL = {result.followed}"
    if result.hints:
        yield f"  right, if you mean MODEL = {' or '.join(result.hints)}"
    if result.files:
        yield f"  files:  {disk(outcome)}, beside the report, is the disk at that moment"
    if outcome.check.technique != UNJUDGED:
        yield f"  again:  {outcome.again}"
