"""Says how much a run has examined, and why it has not examined the rest."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from fencepost.base.text import counted, listed
from fencepost.web.data.findings import Scenario
from fencepost.web.data.results import NO_USER, Competition, EndpointResult, Exploration, Results
from fencepost.web.data.rules import Rule

EndpointsByReason = Mapping[str, list[str]]
"""Lists of endpoints, by a reason. The reason that needs attention most comes first."""

COMPETITION_NAMES = {
    Competition.TWO_USERS: "between two users",
    Competition.LAST_ONE: "for the last item in stock",
    Competition.RIVAL: "with a variation of the request",
    Competition.OVERLAP: "between two runs",
    Competition.REDELIVERY: "with a second delivery",
    Competition.EARLY_START: "with an enqueued task",
}
"""The words that follow "race" for each competition."""


@dataclass(frozen=True, kw_only=True)
class Coverage:
    """The endpoints of a run, grouped by how far they were examined."""

    examined: list[str]
    total: int
    partly_examined: EndpointsByReason
    not_examined: EndpointsByReason
    skipped: Mapping[Competition, EndpointsByReason]
    """The competitions that were skipped for some request, each with its reasons."""
    explorations: list[Exploration]
    dismissed: Mapping[Rule, Mapping[str, int]]
    """The number of dismissed outcomes, by rule and by endpoint."""

    @property
    def shallow_phrase(self) -> str:
        """A phrase for the searches that have ended before the usual depth, or an empty string."""
        shallow = [each for each in self.explorations if each.has_polled or not any(_depth(each))]
        races = [each for each in shallow if each.scenario is not Scenario.CRASH]
        phrases = [
            f"{counted(count, 'race')} only {depth}" for depth, count in Counter(map(_describe_depth, races)).items()
        ]
        if crashes := len(shallow) - len(races):
            phrases.append(f"only some crash points of {counted(crashes, 'request')}")
        return ", ".join(sorted(phrases))

    @property
    def endpoints_phrase(self) -> str:
        phrase = f"{len(self.examined):,} of {counted(self.total, 'endpoint')}"
        if partly := _count_endpoints(self.partly_examined):
            phrase += f", {partly:,} of them only partly"
        return phrase

    @property
    def knows_no_user(self) -> bool:
        """Whether each race between two users was skipped for lack of a user."""
        has_raced = any(each.scenario is Scenario.TWO_USERS for each in self.explorations)
        return list(self.skipped.get(Competition.TWO_USERS, ())) == [NO_USER] and not has_raced

    @property
    def skipped_phrase(self) -> str:
        """A phrase such as "races between two users at 3 endpoints", or an empty string."""
        phrases = [
            f"{COMPETITION_NAMES[competition]} at {counted(_count_endpoints(reasons), 'endpoint')}"
            for competition, reasons in self.skipped.items()
        ]
        return f"races {', and '.join(phrases)}" if phrases else ""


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
        skipped={each: reasons for each in Competition if (reasons := _by_skip(examined, each))},
        explorations=[each for endpoint in examined.values() for each in endpoint.explorations],
        dismissed={rule: counts for rule in Rule if (counts := _dismissed_by(rule, endpoints))},
    )


def describe_explorations(explorations: Sequence[Exploration]) -> str:
    """Return a phrase such as "3 races completely and 1 up to 2 preemptions (57 schedules); 4 crash points"."""
    races = sorted((each for each in explorations if each.scenario is not Scenario.CRASH), key=_depth, reverse=True)
    crashes = [each for each in explorations if each.scenario is Scenario.CRASH]
    depths = [f"{counted(count, 'race')} {depth}" for depth, count in Counter(map(_describe_depth, races)).items()]
    schedules = counted(sum(each.runs for each in races), "schedule")
    phrase = (
        f"{listed(depths) or '0 races'} ({schedules}); {counted(sum(each.runs for each in crashes), 'crash point')}"
    )
    if partial := sum(not each.is_complete for each in crashes):
        phrase += f", but not all of {counted(partial, 'request')}"
    return phrase


def _depth(exploration: Exploration) -> tuple[bool, int, bool]:
    return exploration.is_complete, exploration.preemption_bound or 0, exploration.covers_windows


def _describe_depth(exploration: Exploration) -> str:
    if exploration.has_polled:
        return "up to a loop that seems to poll"
    if exploration.is_complete:
        return "completely"
    if exploration.preemption_bound:
        return f"up to {counted(exploration.preemption_bound, 'preemption')}"
    return "between reads and writes" if exploration.covers_windows else "in part"


def by_obstacle(endpoints: Mapping[str, EndpointResult]) -> dict[str, list[str]]:
    return _by_reason((obstacle.text, name) for name, endpoint in endpoints.items() for obstacle in endpoint.obstacles)


def _by_skip(endpoints: Mapping[str, EndpointResult], competition: Competition) -> dict[str, list[str]]:
    return _by_reason(
        (skip.reason, name)
        for name, endpoint in endpoints.items()
        for skip in endpoint.skips
        if skip.competition is competition
    )


def _dismissed_by(rule: Rule, endpoints: Mapping[str, EndpointResult]) -> dict[str, int]:
    return {name: endpoint.dismissals[rule] for name, endpoint in endpoints.items() if endpoint.dismissals[rule]}


def _count_endpoints(reasons: EndpointsByReason) -> int:
    return len({name for names in reasons.values() for name in names})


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
