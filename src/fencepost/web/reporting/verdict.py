"""Decides the exit status of a run. Nothing else does, and no message has a part in it.

A new finding is a breach, and each ``Doubt`` is a gap. An obstacle's ``Tolerance`` says whether it raises one.
All else is advice: notes, caveats, skipped scenarios, what is accepted, and a search that has used up its budget.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto
from functools import cached_property

from fencepost.base.verdicts import Verdict, Weight, verdict_of
from fencepost.web.data.obstacles import NotExamined, Unsuitable, WrongTypes
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.reporting.coverage import by_obstacle
from fencepost.web.reporting.reach import Scope

Endpoints = Mapping[str, EndpointResult]


@dataclass(frozen=True)
class Breakdown:
    """A failure of so many replays that the run says little about the project, and its main cause.

    Such a run would not pass anyway. A breakdown only puts its cause before the findings, which are then in doubt.
    """

    endpoints: list[str]
    """All endpoints that it concerns."""
    kind: type[NotExamined]
    """The kind of obstacle that most of them have met."""
    obstacle: str
    """The most common one of that kind."""
    examples: list[str]
    """The endpoints that have met this very obstacle."""


def find_breakdown(endpoints: Endpoints, blocked: Endpoints) -> Breakdown | None:
    """Return the breakdown among the blocked endpoints. Wrong types come first, since they may be why replays fail."""
    if mistyped := {name: each for name, each in blocked.items() if WrongTypes in map(type, each.obstacles)}:
        return _breakdown(mistyped, WrongTypes)
    failed = {name: endpoint for name, endpoint in blocked.items() if has_failed(endpoint)}
    if 2 * len(failed) > count_replayed(endpoints):
        return _breakdown(failed, _most_common_kind(failed))
    return None


def has_failed(endpoint: EndpointResult) -> bool:
    return not endpoint.is_examined and bool(_kinds_of_failure(endpoint))


def count_replayed(endpoints: Endpoints) -> int:
    """Count the endpoints that were examined or have failed. One that needs no replay counts for neither side."""
    return sum(endpoint.is_examined or has_failed(endpoint) for endpoint in endpoints.values())


def _kinds_of_failure(endpoint: EndpointResult) -> set[type[NotExamined]]:
    return {type(obstacle) for obstacle in endpoint.obstacles if not isinstance(obstacle, Unsuitable)}


def _most_common_kind(endpoints: Endpoints) -> type[NotExamined]:
    """Return the kind of obstacle that most endpoints have met.

    The texts of obstacles name files and lines, so one cause may have as many texts as endpoints.
    """
    kinds = Counter(kind for endpoint in endpoints.values() for kind in _kinds_of_failure(endpoint))
    return min(kinds, key=lambda kind: (-kinds[kind], kind.__name__))


def _breakdown(endpoints: Endpoints, kind: type[NotExamined]) -> Breakdown:
    of_kind = {
        name: replace(endpoint, obstacles=[each for each in endpoint.obstacles if type(each) is kind])
        for name, endpoint in endpoints.items()
    }
    obstacle, examples = next(iter(by_obstacle(of_kind).items()))
    return Breakdown(sorted(endpoints), kind, obstacle, examples)


class Status(StrEnum):
    """The plugin's words for a ``Verdict``. The values are public."""

    PASSED = "passed"
    FAILED = "failed"
    UNKNOWN = "unknown"

    @property
    def exit_status(self) -> int:
        return next(verdict for verdict, status in _STATUSES.items() if status is self).exit_status


_STATUSES = {Verdict.VALID: Status.PASSED, Verdict.INVALID: Status.FAILED, Verdict.UNKNOWN: Status.UNKNOWN}


class Doubt(Enum):
    """A gap: why a run cannot pass, even without a finding. The deeper causes come first."""

    OWN_FAILURE = auto()
    BREAKDOWN = auto()
    ERROR = auto()
    UNMATCHED_NAME = auto()
    UNCHECKED_INVARIANT = auto()
    LACK_OF_MEMORY = auto()
    INTERRUPTED = auto()
    BLOCKED_ENDPOINT = auto()
    NOTHING_EXAMINED = auto()


@dataclass(frozen=True, kw_only=True)
class PluginVerdict:
    """The facts on which the status depends."""

    results: Results
    scope: Scope
    has_new_findings: bool
    blocked: Endpoints
    """The endpoints with obstacles that are neither tolerated nor accepted, each with only those."""
    has_errors: bool
    """Whether a file could not be written."""
    has_unmatched_names: bool

    @property
    def status(self) -> Status:
        weights = [Weight.GAP for _ in self.doubts]
        if self.has_new_findings:  # after a breakdown, the copy may be what has caused them
            weights.append(Weight.GAP if self.breakdown else Weight.BREACH)
        return _STATUSES[verdict_of(weights)]

    @cached_property
    def doubts(self) -> list[Doubt]:
        evidence = {
            Doubt.OWN_FAILURE: self.results.failures,
            Doubt.BREAKDOWN: self.breakdown,
            Doubt.ERROR: self.has_errors,
            Doubt.UNMATCHED_NAME: self.has_unmatched_names,
            Doubt.UNCHECKED_INVARIANT: self.unchecked_invariants,
            Doubt.LACK_OF_MEMORY: self.results.omissions,
            Doubt.INTERRUPTED: self._was_interrupted,
            Doubt.BLOCKED_ENDPOINT: self.blocked,
            Doubt.NOTHING_EXAMINED: self.results.is_vacuous,
        }
        return [doubt for doubt in Doubt if evidence[doubt]]

    @cached_property
    def breakdown(self) -> Breakdown | None:
        if self._was_interrupted or self.results.edits.is_narrowed:
            return None  # it is not known how the other replays would have gone
        return find_breakdown(self.results.endpoints, self.blocked)

    @property
    def unchecked_invariants(self) -> list[str]:
        if self.results.edits.is_narrowed:
            return []  # a request that was left out may satisfy them
        return sorted(self.results.excused_invariants.keys() - self.results.checked_invariants)

    @property
    def _was_interrupted(self) -> bool:
        """Whether the run has stopped early.

        A limit on the time does not count. It bounds the depth, and what it leaves untouched is ``Unreached``.
        """
        return not self.scope.is_finished or (self.results.unfinished > 0 and not self.results.is_out_of_time)
