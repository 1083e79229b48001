"""Tells the errors that a pull request has caused from those that its base revision has, too.

``plugin/base_revision`` runs the tests of the errors on the base, which gives a ``Survey``. An error is *old* if the
same endpoints do the same harm there. Anything less leaves it standing: a test that the base lacks, an obstacle, a
column more, or a worse symptom. So does an edit to the racy code that changes the amount which goes wrong.

One kind of error is old even though the base lacks one of its two requests: a *write-back*, in which an unchanged
``save()`` of a whole row undoes what the other request has written. ``explanation/write_backs.py`` has the proof.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Self

from fencepost.base.text import listed, one_line
from fencepost.findings.accepted import Key
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Consequence, Finding, Scenario
from fencepost.web.data.options import Topic
from fencepost.web.data.results import EndpointResult, Pair, Results, pair_of
from fencepost.web.reporting.causes import key_of
from fencepost.web.reporting.pull_requests import is_in_changed_code


@dataclass(frozen=True, kw_only=True)
class Harm:
    """What an error does, and who does it, in terms that mean the same in another checkout."""

    key: Key
    symptom: Symptom
    affects: frozenset[str]
    endpoints: Pair
    guilty: Pair
    tests: frozenset[str]
    occasion: tuple[Scenario, str]
    """The scenario, and how the requests were made to compete."""
    topic: Topic
    """What a run must explore to show it."""
    amounts: tuple[str, ...]
    """The wrong number and the right one, if the harm is a number."""

    @classmethod
    def of(cls, finding: Finding, root: Path) -> Self:
        difference = finding.diagnostic.difference if finding.consequence is Consequence.WRONG_NUMBER else None
        return cls(
            key=key_of(finding, root),
            symptom=finding.symptom,
            affects=finding.affects,
            endpoints=pair_of(*finding.endpoints),
            guilty=pair_of(*finding.guilty),
            tests=frozenset(map(one_line, finding.tests)),
            occasion=(finding.scenario, finding.contention),
            topic=_topic_of(finding),
            amounts=(difference.actual, *difference.expected) if difference else (),
        )


@dataclass(frozen=True, kw_only=True)
class Survey:
    """What a run on the base revision has tried and found."""

    errors: Sequence[Harm] = ()
    outcomes: Mapping[str, bool] = field(default_factory=dict)
    """Whether each test that has run has passed."""
    examined: Collection[str] = ()
    """The endpoints that were examined without an obstacle."""
    raced_pairs: Collection[Topic] = ()
    problem: str = ""
    """Why the whole run proves nothing, if it does not."""

    @classmethod
    def of(cls, results: Results, outcomes: Mapping[str, bool], root: Path) -> Self:
        return cls(
            errors=[Harm.of(each, root) for each in results.findings if each.is_harmful],
            outcomes=outcomes,
            examined={name for name, each in results.endpoints.items() if each.is_examined and not each.obstacles},
            raced_pairs={
                Topic(pair, Scenario.PAIR, frozenset(tests))
                for pair, races in results.pairs.raced.items()
                for tests in races
            },
            problem="" if results.is_complete else "its examination has not ended",
        )


class Age(Enum):
    """Whether the base revision has an error: it does, it does not, or its run could not tell."""

    OLD = auto()
    NEW = auto()
    UNKNOWN = auto()


@dataclass(frozen=True)
class Answer:
    """Whether the base revision has an error."""

    age: Age
    reason: str = ""
    """Why that is unknown, what the base shows in place of a new error, or why an error is old without a run."""

    def remark(self, revision: str) -> str:
        if self.age is Age.OLD:
            return f"this error is old: {self.reason or f'the same requests show it on {revision}'}"
        if self.age is Age.NEW:
            instead = f", but {self.reason}" if self.reason else ""
            return f"this error is new: the same tests do not show it on {revision}{instead}"
        return f"{revision} could not show whether it has this error, too: {self.reason}"


@dataclass(frozen=True, kw_only=True)
class Question:
    """An error of the pull request, to be looked for on the base."""

    harm: Harm
    tests: frozenset[str]
    """Its own tests, and those of the callers that may protect its function."""
    topics: frozenset[Topic]
    """Its own scenario, and those in which such a caller has done the same harm. That rules out the protection."""
    places: frozenset[str]
    """The functions in which the pull request has errors at the same endpoints."""
    is_in_changed_code: bool
    is_unchanged_write_back: bool
    new_endpoints: Sequence[str]
    """Those of its endpoints whose handlers the base does not have."""
    files: frozenset[Path]
    """The files that have its lines."""

    @classmethod
    def about(cls, finding: Finding, results: Results, root: Path) -> Self:
        harm = Harm.of(finding, root)
        errors = [Harm.of(each, root) for each in results.findings if each.is_harmful]
        places = frozenset(each.key.place for each in errors if each.endpoints == harm.endpoints)
        edits = results.edits
        is_guilty_unchanged = not edits.reasons_for_all and edits.changed_endpoints.isdisjoint(finding.guilty)
        lines = [*finding.trail.functions, *(entry.location for entry in finding.short_timeline)]
        callers = _callers_of(finding, results)
        tests_of_callers = [test for each in callers.values() for test in each.examined_tests or each.writing_tests]
        of_callers = [each for each in results.findings if callers.keys() >= set(each.endpoints)]
        alike = [each for each in of_callers if not each.affects.isdisjoint(finding.affects)]
        tests_of_callers += [test for each in alike for test in each.tests]
        return cls(
            harm=harm,
            tests=harm.tests.union(map(one_line, tests_of_callers)),
            topics=frozenset(map(_topic_of, [finding, *alike])),
            places=places,
            is_in_changed_code=is_in_changed_code(finding, edits),
            is_unchanged_write_back=finding.is_write_back and is_guilty_unchanged,
            new_endpoints=sorted(edits.new_endpoints.intersection(finding.endpoints)),
            files=frozenset(Path(line.path).resolve() for line in lines if line),
        )

    def answer_without_run(self) -> Answer | None:
        if not self.is_unchanged_write_back:
            return None
        return Answer(Age.OLD, f"{listed(self.harm.guilty)} has not changed, and saves columns that it does not set")

    def answer(self, survey: Survey) -> Answer:
        harm = self.harm
        if survey.problem:
            return Answer(Age.UNKNOWN, survey.problem)
        if failed := sorted(test for test in self.tests if survey.outcomes.get(test) is False):
            return Answer(Age.UNKNOWN, f"{failed[0]} does not pass there")
        alike = list(filter(self._is_like, survey.errors))
        if harm.affects <= {name for old in alike for name in old.affects}:
            return Answer(Age.NEW, "one with other amounts") if self._has_changed_amounts(alike) else Answer(Age.OLD)
        if missing := sorted(harm.tests - survey.outcomes.keys()):
            return Answer(Age.UNKNOWN, f"it has no {missing[0]}, or cannot import that")
        if unexamined := [name for name in harm.endpoints if name not in survey.examined]:
            return Answer(Age.UNKNOWN, f"it has no request to {listed(unexamined)} that can be examined")
        if harm.topic.scenario is Scenario.PAIR and harm.topic not in survey.raced_pairs:
            return Answer(Age.UNKNOWN, "the two requests could not be raced there")
        return Answer(Age.NEW)

    def _has_changed_amounts(self, alike: Sequence[Harm]) -> bool:
        """Return whether the edit has changed what the race loses, as from ``fine += 25`` to ``fine += 30``.

        Only the same requests can show that. In unchanged code, other numbers come from the tests, or from chance.
        """
        harm = self.harm
        amounts = {old.amounts for old in alike if (old.tests, old.occasion) == (harm.tests, harm.occasion)}
        return self.is_in_changed_code and bool(harm.amounts and amounts) and harm.amounts not in amounts

    def _is_like(self, old: Harm) -> bool:
        """Return whether an error of the base is this one, apart from its columns.

        The error may have moved, as into a new helper. But if it is still at its old place, this is a second one.
        """
        harm = self.harm
        has_moved = old.key.place not in self.places and (old.tests, old.guilty) == (harm.tests, harm.guilty)
        is_same_code = old.key.place == harm.key.place or has_moved
        is_as_bad = old.symptom.rank <= harm.symptom.rank  # the worst symptom has the lowest rank
        return is_same_code and is_as_bad and (old.endpoints, old.key.hazard) == (harm.endpoints, harm.key.hazard)


def _topic_of(finding: Finding) -> Topic:
    tests = frozenset(one_line(test) for test in (finding.test, finding.other_test) if test)
    return Topic(pair_of(*finding.endpoints), Scenario.RIVAL if finding.contention else finding.scenario, tests)


def _callers_of(finding: Finding, results: Results) -> dict[str, EndpointResult]:
    """Return the endpoints that make the writes of a directly called function. Their lock may dismiss its error."""
    uses = [use for call in finding.direct_calls for use in call.writes]
    runs = [
        run for run in results.examined_runs if any(use.is_part_of(each.use) for use in uses for each in run.writes)
    ]
    names = {run.endpoint for run in runs}.difference(finding.endpoints)
    return {name: results.endpoints[name] for name in names & results.endpoints.keys()}
