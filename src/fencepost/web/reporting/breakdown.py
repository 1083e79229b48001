"""Tells whether so much has failed that a run says little about the project, and what the main cause is.

Such a run would not pass anyway. A breakdown only puts its cause before the findings, which are then in doubt.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, replace

from fencepost.web.data.obstacles import NotExamined, Unsuitable, WrongTypes
from fencepost.web.data.results import EndpointResult
from fencepost.web.reporting.coverage import by_obstacle

Endpoints = Mapping[str, EndpointResult]


@dataclass(frozen=True)
class Breakdown:
    endpoints: list[str]
    """All that it concerns."""
    kind: type[NotExamined]
    """That of the obstacles which most of them have met."""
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
    """An endpoint that needs no replay counts neither for the run nor against it."""
    return sum(endpoint.is_examined or has_failed(endpoint) for endpoint in endpoints.values())


def _kinds_of_failure(endpoint: EndpointResult) -> set[type[NotExamined]]:
    return {type(obstacle) for obstacle in endpoint.obstacles if not isinstance(obstacle, Unsuitable)}


def _most_common_kind(endpoints: Endpoints) -> type[NotExamined]:
    """The texts of obstacles name files and lines, so one cause may have as many texts as endpoints."""
    kinds = Counter(kind for endpoint in endpoints.values() for kind in _kinds_of_failure(endpoint))
    return min(kinds, key=lambda kind: (-kinds[kind], kind.__name__))


def _breakdown(endpoints: Endpoints, kind: type[NotExamined]) -> Breakdown:
    of_kind = {
        name: replace(endpoint, obstacles=[each for each in endpoint.obstacles if type(each) is kind])
        for name, endpoint in endpoints.items()
    }
    obstacle, examples = next(iter(by_obstacle(of_kind).items()))
    return Breakdown(sorted(endpoints), kind, obstacle, examples)
