"""Says how much a run has examined, and why it has not examined the rest."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from fencepost.text import counted, listed
from fencepost.web.records import NotExamined
from fencepost.web.results import EndpointResult, Exploration, Results, Scenario

EndpointsByReason = Mapping[str, list[str]]
"""Each reason continues the sentence "This endpoint ...". The one that needs attention most comes first."""


@dataclass(frozen=True, kw_only=True)
class Coverage:
    examined: list[str]
    total: int
    partly_examined: EndpointsByReason
    not_examined: EndpointsByReason
    explorations: list[Exploration]

    @property
    def endpoints_phrase(self) -> str:
        phrase = f"{len(self.examined):,} of {counted(self.total, 'endpoint')}"
        if partly := {name for names in self.partly_examined.values() for name in names}:
            phrase += f", {len(partly):,} of them only partly"
        return phrase


def coverage_of(results: Results) -> Coverage:
    endpoints = dict(sorted(results.endpoints.items()))
    examined = {name: endpoint for name, endpoint in endpoints.items() if endpoint.is_examined}
    others = {name: endpoint for name, endpoint in endpoints.items() if name not in examined}
    not_examined = by_obstacle(others)
    for name, endpoint in others.items():
        if not endpoint.obstacles:
            not_examined.setdefault(_why_passed_over(endpoint, results), []).append(name)
    return Coverage(
        examined=list(examined),
        total=len(endpoints),
        partly_examined=by_obstacle(examined),
        not_examined=not_examined,
        explorations=[each for endpoint in examined.values() for each in endpoint.explorations],
    )


def describe_explorations(explorations: Iterable[Exploration]) -> str:
    """Return a phrase such as "3 races completely and 1 up to 2 preemptions (57 schedules); 4 crashes"."""
    depths: Counter[tuple[bool, int]] = Counter()
    schedules = crashes = 0
    for exploration in explorations:
        if exploration.scenario is Scenario.CRASH:
            crashes += exploration.runs
        else:
            schedules += exploration.runs
            depths[exploration.is_complete, 0 if exploration.is_complete else exploration.preemption_bound or 0] += 1
    races = [f"{counted(count, 'race')} {_depth(*depth)}" for depth, count in sorted(depths.items(), reverse=True)]
    return f"{listed(races) or '0 races'} ({counted(schedules, 'schedule')}); {counted(crashes, 'crash point')}"


def _depth(is_complete: bool, preemption_bound: int) -> str:  # noqa: FBT001 - it is data
    if is_complete:
        return "completely"
    return f"up to {counted(preemption_bound, 'preemption')}" if preemption_bound else "in part"


def by_obstacle(endpoints: Mapping[str, EndpointResult], kind: type[NotExamined] = NotExamined) -> dict[str, list[str]]:
    return _by_reason(
        (str(obstacle), name)
        for name, endpoint in endpoints.items()
        for obstacle in endpoint.obstacles
        if isinstance(obstacle, kind)
    )


def _by_reason(reasons_and_endpoints: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    for reason, name in sorted(reasons_and_endpoints):
        names.setdefault(reason, []).append(name)
    return dict(sorted(names.items(), key=lambda item: (-len(item[1]), item[0])))


def _why_passed_over(endpoint: EndpointResult, results: Results) -> str:
    if not endpoint.writing_requests:
        if endpoint.writes_sessions:
            return "only writes the session table, which is not checked"
        return "does not write to the database in any test"
    if not results.is_complete:
        return "was not reached before the run ended"
    return "only writes through code that was examined with another endpoint"
