"""The options that affect how requests are examined."""

import ast
import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from typing import NamedTuple, Self

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import RecordedUnit, without_operation
from fencepost.web.data.results import Pair, pair_of
from fencepost.web.data.shards import Shard
from fencepost.web.data.units import Delivery


@dataclass(frozen=True, order=True)
class Budget:
    """How many runs a scenario gets, apart from the serial orders. They are counts, so that a run can be repeated."""

    total: int = 20
    """The most schedules of one race, and the most crash points of one request."""
    systematic: int = 4
    """The schedules after which the search stops, once each window has had its own. Further ones seldom find more."""

    @classmethod
    def of(cls, count: int) -> Self:
        """Return the budget for a value of ``--fencepost-budget``, or the default for 0."""
        return cls(count, count) if count else cls()

    def includes(self, other: Self) -> bool:
        return self.total >= other.total and self.systematic >= other.systematic


@dataclass(frozen=True, kw_only=True)
class Declarations:
    """What the user says about production. Tables, columns and endpoints may have the wildcards of a shell."""

    logs: Sequence[str] = ()
    """Tables on which nothing depends."""
    statistics: Sequence[str] = ()
    """Columns on which nothing depends, as ``TABLE.COLUMN``."""
    users: Collection[str] = ()
    """Tables with a row for each user. They have no wildcards."""
    exclusive: Sequence[str] = ()
    """Endpoints that never run twice at once, as in ``EndpointFilter``."""
    errors: Collection[str] = ()
    """Symptoms that fail the run even without evidence."""
    notes: Collection[str] = ()
    """Symptoms that never do."""

    def __post_init__(self) -> None:
        for entry in self.logs:
            if len(entry.split()) != 1 or "," in entry:
                raise ConfigError(f"invalid entry {entry!r} in fencepost_logs; expected one table on each line")
        for entry in self.statistics:
            if len(entry.split()) != 1 or "," in entry or "." not in entry.strip("."):
                raise ConfigError(f"invalid entry {entry!r} in fencepost_statistics; expected TABLE.COLUMN")
        for option, symptoms in (("fencepost_errors", self.errors), ("fencepost_notes", self.notes)):
            if unknown := set(symptoms).difference(Symptom):
                raise ConfigError(f"unknown symptom {min(unknown)!r} in {option}; choose from {', '.join(Symptom)}")
        if both := set(self.errors).intersection(self.notes):
            raise ConfigError(f"{min(both)} is in both fencepost_errors and fencepost_notes")

    def has_log(self, table: str) -> bool:
        return any(fnmatchcase(table, entry) for entry in self.logs)

    def has_statistic(self, table: str, column: str) -> bool:
        return bool(column) and any(fnmatchcase(f"{table}.{column}", entry) for entry in self.statistics)

    def delivery_of(self, recording: RecordedUnit) -> Delivery:
        if any(_matches(recording.endpoint, pattern) for pattern in self.exclusive):
            return replace(recording.delivery, may_overlap=False, overlap_rule="it is listed in fencepost_exclusive")
        return recording.delivery

    def unmatched(self, columns: Mapping[str, Sequence[str]]) -> list[str]:
        """Return a caveat for each log or statistic that names none of these tables, or none of their columns.

        Such an entry is no gap: it excuses nothing, so all is compared.
        """
        names = [f"{table}.{column}" for table in columns for column in columns[table]]
        logs = [entry for entry in self.logs if not any(fnmatchcase(table, entry) for table in columns)]
        statistics = [entry for entry in self.statistics if not any(fnmatchcase(name, entry) for name in names)]
        return [
            *(f"{entry} in fencepost_logs is no table of the database" for entry in logs),
            *(f"{entry} in fencepost_statistics is no column of the database" for entry in statistics),
        ]


@dataclass(frozen=True, kw_only=True)
class EndpointFilter:
    """The endpoints to examine. A pattern may have shell wildcards, and may leave out the method and the operation."""

    only: Sequence[str] = ()
    excluded: Sequence[str] = ()

    def admits(self, endpoint: str) -> bool:
        is_wanted = not self.only or any(_matches(endpoint, pattern) for pattern in self.only)
        return is_wanted and not self.excludes(endpoint)

    def excludes(self, endpoint: str) -> bool:
        return any(_matches(endpoint, pattern) for pattern in self.excluded)

    def unmatched(self, endpoints: Collection[str]) -> list[str]:
        """Return a message for each pattern that was to select endpoints, but matches none of these."""
        patterns = [pattern for pattern in self.only if not any(_matches(name, pattern) for name in endpoints)]
        return [f"--fencepost-only {pattern} matches no endpoint that the tests write through" for pattern in patterns]


def _matches(endpoint: str, pattern: str) -> bool:
    """Return whether a pattern names an endpoint. A route may have brackets, so a pattern also matches literally."""
    names = [endpoint, without_operation(endpoint)]
    names += [name.partition(" ")[2] for name in names]
    return any(name == pattern or fnmatchcase(name, pattern) for name in names)


class Topic(NamedTuple):
    """A scenario of an endpoint, or of a pair. ``Scenario.RIVAL`` stands for all races on rows that were changed."""

    endpoints: Pair
    scenario: Scenario
    tests: frozenset[str]
    """The tests of the requests. Those of other tests may have other rows and payloads."""


@dataclass(frozen=True, kw_only=True)
class Options:
    """The options that the recorder, the service and the examiners need."""

    processes: int = 1
    """How many requests are examined at the same time."""
    budget: Budget = field(default_factory=Budget)
    max_pairs: int | None = None
    """How many pairs of different requests the pool may choose. By default, that depends on the number of requests."""
    max_time_s: float = math.inf
    """How long pytest may wait for the examination, in total."""
    max_memory_bytes: float = math.inf
    """The budget for all forks of the test processes."""
    endpoints: EndpointFilter = field(default_factory=EndpointFilter)
    shard: Shard = field(default_factory=Shard)
    settings: Mapping[str, object] = field(default_factory=dict)
    """What production has but the tests do not, such as ``ATOMIC_REQUESTS``. It applies only to replays."""
    effects: Mapping[str, object] = field(default_factory=dict)
    """The functions that replays stub and count as effects: the result of each by its dotted path."""
    functions: Sequence[str] = ()
    """The dotted paths of the functions that are units of work."""
    declarations: Declarations = field(default_factory=Declarations)
    tries_fixes: bool = False
    has_one_pass: bool = False
    focus: Collection[Topic] | None = None
    """The only topics to explore, if the run is that of the base revision. It then needs no advice, either."""

    def explores(self, request: RecordedUnit, *scenarios: Scenario) -> bool:
        """Return whether this run is to explore any of these scenarios of one request, or by default any at all."""
        tests = frozenset([one_line(request.test)])
        topics = [Topic((request.endpoint,), each, tests) for each in scenarios or set(Scenario) - {Scenario.PAIR}]
        return self.shard.owns(request.endpoint) and (self.focus is None or any(each in self.focus for each in topics))

    def is_in_focus(self, requests: Sequence[RecordedUnit]) -> bool:
        """Return whether this pair is a topic, or this one request is part of a topic. Without a focus, all are."""
        if self.focus is None:
            return True
        endpoints = {each.endpoint for each in requests}
        tests = {one_line(each.test) for each in requests}
        if len(requests) == 1:
            return any(endpoints.issubset(topic.endpoints) and tests <= topic.tests for topic in self.focus)
        return Topic(pair_of(*endpoints), Scenario.PAIR, frozenset(tests)) in self.focus


def parse_effects(lines: Iterable[str]) -> dict[str, object]:
    """Parse the ini option ``fencepost_effects``. Each line is ``PATH`` or ``PATH = RESULT``."""
    effects = {}
    for line in lines:
        path, _, result = (part.strip() for part in line.partition("="))
        if not _is_dotted_path(path):
            raise ConfigError(f"invalid entry {line!r} in fencepost_effects; expected a path such as shop.bank.charge")
        try:
            effects[path] = ast.literal_eval(result or "None")
        except ValueError, SyntaxError, TypeError:
            raise ConfigError(f"invalid result of {path} in fencepost_effects; expected a Python literal") from None
    return effects


def parse_functions(lines: Sequence[str]) -> Sequence[str]:
    for line in lines:
        if not _is_dotted_path(line):
            raise ConfigError(f"invalid entry {line!r} in fencepost_functions; expected a path such as shop.jobs.renew")
    return lines


def _is_dotted_path(text: str) -> bool:
    names = text.split(".")
    return len(names) > 1 and all(name.isidentifier() for name in names)
