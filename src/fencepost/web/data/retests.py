"""A *retest* repeats a job with some edits, to see whether they are a fix."""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Self

from fencepost.findings.kinds import Symptom
from fencepost.schedules.executions import Refusal
from fencepost.web.data.edits import Edit, Remedy, SourceEdit, UniqueConstraint
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.units import FunctionName, Words


class Bug(NamedTuple):
    """What identifies a finding with and without an edit."""

    place: tuple[str, str]
    is_crash: bool
    subject: str
    symptom: Symptom

    @classmethod
    def of(cls, finding: Finding) -> Self:
        location = finding.diagnostic.location
        place = (location.path, location.function) if location else ("", finding.endpoints[0])
        return cls(place, finding.scenario is Scenario.CRASH, finding.subject, finding.symptom)


@dataclass(frozen=True)
class Behavior:
    """What the requests of a scenario do without a race, which a fix must not change."""

    outcomes: Sequence[Counter[Hashable]]
    """The responses, the effects and the changed rows of each serial run."""
    answers: tuple[Words, Words]
    """The body of the first response in two runs. What only one of them has is random."""

    def is_like(self, other: Self) -> bool:
        return self.outcomes == other.outcomes and self._is_said_by(other) and other._is_said_by(self)

    def _is_said_by(self, other: Self) -> bool:
        return self.answers[0] & self.answers[1] <= other.answers[0] | other.answers[1]


@dataclass
class Conduct:
    """What a job does without a race."""

    behaviors: dict[tuple[Scenario, str], Behavior] = field(default_factory=dict)
    """The key is a scenario, and the name of its contention."""
    functions: set[FunctionName] = field(default_factory=set)
    """The functions that lead to its steps."""
    tables: set[str] = field(default_factory=set)
    """The tables that it writes."""

    def is_affected_by(self, edit: Edit) -> bool:
        if isinstance(edit, SourceEdit):
            return FunctionName(edit.site.path, edit.site.function) in self.functions
        return edit.table in self.tables

    def is_like(self, other: Self) -> bool:
        """Compare the scenarios that both have had. A finding makes some of them needless."""
        common = self.behaviors.keys() & other.behaviors.keys()
        return all(self.behaviors[key].is_like(other.behaviors[key]) for key in common)


@dataclass(frozen=True)
class Retest:
    """The edits with which a job is repeated. It ends after the first stage that has an objection to them."""

    edits: Remedy
    tolerated: frozenset[Bug] = frozenset()
    """The errors that the job has without them, and that they need not remove."""

    def objections(self, findings: Sequence[Finding]) -> list[Finding]:
        """Return the errors that speak against the edits. To raise an exception is the purpose of a constraint."""
        constrained = {edit.table for edit in self.edits if isinstance(edit, UniqueConstraint)}
        errors = [each for each in findings if each.has_consequence and Bug.of(each) not in self.tolerated]
        return [
            each for each in errors if not (each.refusal is Refusal.UNIQUE_VIOLATION and each.subject in constrained)
        ]
