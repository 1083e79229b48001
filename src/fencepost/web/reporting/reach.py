"""Tells whether a run has looked for an earlier finding. Only then may it delete its entry or its regression test.

Not seeing a finding proves something only if the run has repeated its ``Sighting``: the same tests have passed, their
requests were examined without an obstacle, and the search has gone at least as deep. In doubt, the answer is no.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.accepted import Sighting
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.options import Budget
from fencepost.web.data.results import EndpointResult, Pair, Results
from fencepost.web.data.shards import Shard
from fencepost.web.reporting.causes import hazard_of, names_of


@dataclass(kw_only=True)
class Scope:
    """The tests that a run has covered."""

    root: Path
    """pytest's rootdir, to which node ids are relative."""
    outcomes: dict[str, bool] = field(default_factory=dict)
    """Whether each test that was started or skipped has passed, by its node id."""
    has_all_files: bool = False
    has_whole_files: bool = False
    """Whether each file that was collected has contributed all of its tests."""
    has_all_requests: bool = True
    """False if ``--fencepost-changed`` has left some out."""
    is_finished: bool = True
    """False after Ctrl-C, ``-x`` or an error during collection."""

    def covers(self, test: str) -> bool:
        """Return whether the test has passed, or else is gone, and the tests that may have replaced it have run."""
        if not self.has_all_requests:
            return False
        if test in self.outcomes:
            return self.outcomes[test]
        file, _, _ = test.partition("::")
        return self.is_gone(test) and self.has_whole_files and (self.has_all_files or (self.root / file).exists())

    def is_gone(self, test: str) -> bool:
        """Return whether the test is known to have been deleted or renamed."""
        file, _, _ = test.partition("::")
        if test in self.outcomes:
            return False
        if not (self.root / file).exists():
            return True
        return self.has_whole_files and any(other.startswith(f"{file}::") for other in self.outcomes)


@dataclass(frozen=True, kw_only=True)
class Effort:
    """The options that narrow or widen a search."""

    budget: int = 0
    """The value of ``--fencepost-budget``, or 0 for the default."""
    has_pairs: bool = True
    has_all_endpoints: bool = True
    """Whether no endpoint is left out, apart from those that the ini file excludes from every run."""
    shard: Shard = field(default_factory=Shard)

    def includes(self, budget: int) -> bool:
        return Budget.of(self.budget).includes(Budget.of(budget))


@dataclass(frozen=True)
class Reach:
    """How far a run has got."""

    results: Results
    scope: Scope
    effort: Effort

    @property
    def is_complete(self) -> bool:
        return self.scope.is_finished and self.results.is_complete

    @property
    def has_whole_suite(self) -> bool:
        scope = self.scope
        has_all_tests = scope.has_all_files and scope.has_whole_files and not self.results.has_failed_tests
        return self.is_complete and has_all_tests and scope.has_all_requests

    @property
    def has_unknown_gaps(self) -> bool:
        """Whether the run has left out work that may show any finding, whatever its sighting is."""
        return bool(self.results.omissions) or not self.effort.shard.is_whole

    @property
    def is_full(self) -> bool:
        """Whether nothing has narrowed the run. That stands in for a sighting which an entry lacks."""
        if self.has_unknown_gaps:
            return False
        effort = self.effort
        return self.has_whole_suite and effort.has_all_endpoints and effort.has_pairs and effort.includes(budget=0)

    def sighting_of(self, findings: Sequence[Finding]) -> Sighting:
        return Sighting(
            endpoints=tuple(dict.fromkeys(one_line(name) for each in findings for name in each.endpoints)),
            tests=tuple(dict.fromkeys(one_line(test) for each in findings for test in each.tests)),
            is_pair=any(each.scenario is Scenario.PAIR for each in findings),
            budget=self.effort.budget,
        )

    def untried_partners_of(self, findings: Sequence[Finding]) -> tuple[str, ...]:
        """Return the endpoints that another order of the tests may race against the guilty ones of these races."""
        pairs = self.results.pairs
        guilty = {name for each in findings if each.scenario is not Scenario.CRASH for name in each.guilty}
        untried = [pair for pair in (*pairs.left_out, *pairs.unstaged) if guilty.intersection(pair)]
        return tuple(sorted({one_line(name) for pair in untried for name in pair if name not in guilty}))

    def is_gone(self, endpoint: str, sighting: Sighting) -> bool:
        """Return whether no test uses an endpoint of a sighting any more, as after it was renamed."""
        have_tests_run = all(self.scope.outcomes.get(test) or self.scope.is_gone(test) for test in sighting.tests)
        return have_tests_run and not self.is_in_use(endpoint)

    def is_in_use(self, endpoint: str) -> bool:
        used = {*self.results.known_endpoints, *self.results.edits.unaffected}
        return any(endpoint in names_of(name) for name in used)

    def has_repeated(self, test: str, endpoint: str) -> bool:
        """Return whether the requests of a test to an endpoint have had their turn, perhaps under a new name."""
        edits = self.results.edits
        is_left_out = endpoint in edits.unaffected and (test, endpoint) not in edits.links
        return self.scope.is_gone(test) or (test in self.scope.outcomes and not is_left_out)

    def has_examined(self, sighting: Sighting) -> bool:
        """Return whether its requests were replayed. Another test of their endpoints may take another branch."""
        if self.has_unknown_gaps:
            return False
        if self.results.has_failed_tests and any(map(self.scope.is_gone, sighting.tests)):
            return False  # the test that has failed may be the same one under a new name
        if sighting.is_pair and self._has_missed_pair(sighting):
            return False
        return all(map(self.scope.covers, sighting.tests)) and all(map(self._is_fully_examined, sighting.endpoints))

    def has_looked_for(self, sighting: Sighting, hazard: str) -> bool:
        """Return whether they were also explored deeply enough."""
        if not self.has_examined(sighting):
            return False
        has_budget = self.effort.includes(sighting.budget)
        endpoints = [endpoint for name in sighting.endpoints for endpoint in self._named(name)]
        tests = set(sighting.tests)
        examined = {test for each in endpoints for test in each.examined_tests}.union(
            *self._own_pairs(sighting).values()
        )
        if examined - tests and any(each.writing_tests & (tests - examined) for each in endpoints):
            return False  # in this order of the tests, a request with other rows may have stood in
        return all(
            exploration.is_complete or (exploration.covers_windows and has_budget)
            for endpoint in endpoints
            for exploration in endpoint.explorations
            if hazard_of(exploration.scenario) == hazard
        )

    def _has_missed_pair(self, sighting: Sighting) -> bool:
        """Return whether the pair of a sighting was left out, could not be staged, or was taken from other tests.

        A pair need not have been raced, since a fix may remove its conflict.
        """
        missed = [*self.results.pairs.left_out, *self.results.pairs.unstaged]
        if not any(map(self.scope.is_gone, sighting.tests)):
            missed += [pair for pair in self.results.pairs.raced.keys() - self._own_pairs(sighting) if len(pair) > 1]
        return not self.effort.has_pairs or any(set(pair) <= set(sighting.endpoints) for pair in missed)

    def _own_pairs(self, sighting: Sighting) -> dict[Pair, set[str]]:
        """Return the pairs that were raced with requests from the tests of a sighting, each with those tests."""
        raced = self.results.pairs.raced if sighting.is_pair else {}
        return {pair: tests for pair, races in raced.items() for tests in races if tests <= set(sighting.tests)}

    def _is_fully_examined(self, name: str) -> bool:
        named = self._named(name)
        return any(each.is_examined for each in named) and not any(each.obstacles for each in named)

    def _named(self, name: str) -> list[EndpointResult]:
        return [endpoint for own, endpoint in self.results.endpoints.items() if name in names_of(own)]
