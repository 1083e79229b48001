"""The survey of a queue: what the measurements and the searches have shown."""

import pickle
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Self

from fencepost.gate.queues.saved import SavedSequences
from fencepost.gate.queues.search import Findings
from fencepost.gate.queues.shrinking import shrink
from fencepost.gate.queues.situations import QueueExploration
from fencepost.gate.target.target import Target
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.terms import Terms
from fencepost.model.queues.triggers import KnownBreach
from fencepost.storage.parts import Part


@dataclass(frozen=True)
class Survey:
    """The client passes it from runner to runner. ``Surveyor`` makes it."""

    terms: Terms
    recovered_parts: Sequence[Part]
    findings: Findings | None = None
    """None if a call of the search has not returned."""
    inherited: tuple[KnownBreach, ...] = ()
    """For other values than the usual ones: the breaches that need fewer of them, and so are not reported again."""
    others: Sequence[Survey] = ()
    """For the usual values: the survey of each other choice."""
    saved: SavedSequences = field(default_factory=dict)
    """For the usual values: if there are any, the searches make only these sequences of an earlier run."""

    @property
    def value(self) -> str:
        """The label of the chosen values, or an empty string for the usual ones."""
        return self.terms.values.label

    @property
    def is_combination(self) -> bool:
        return len(self.terms.values.chosen) > 1

    @property
    def is_under_way(self) -> bool:
        """Whether the search with these very values has more to do."""
        return self.findings is not None and self.findings.is_partial

    @property
    def has_steps_left(self) -> bool:
        if self.findings is None:  # a call that hangs would hang with each other value, too
            return False
        is_measured = len(self.others) == len(self.terms.values.choices)
        return not is_measured or any(each.is_under_way for each in (self, *self.others))

    @property
    def is_final(self) -> bool:
        """Before that, a check can show a bug, but not that there is none."""
        return not (self.has_steps_left or self.saved)

    def of(self, value: str) -> Survey:
        return next(each for each in (self, *self.others) if each.value == value)

    def inheriting_from(self, earlier: Sequence[Survey]) -> Self:
        chosen = set(self.terms.values.chosen)
        simpler = [each.findings for each in earlier if each.findings and chosen.issuperset(each.terms.values.chosen)]
        return replace(self, inherited=tuple(dict.fromkeys(breach for each in simpler for breach in each.known)))

    def encode(self) -> str:
        return pickle.dumps(self).hex()

    @classmethod
    def decode(cls, text: str) -> Self:
        survey: Self = pickle.loads(bytes.fromhex(text))  # noqa: S301 - only our own processes write it
        return survey

    def exploration_of(self, target: Target) -> QueueExploration:
        """Return the situations, with a target whose judge knows the behavior and excuses the known breaches."""
        findings = self.findings or Findings(known=self.inherited)
        surveyed = replace(
            target,
            model=QueueJudge(self.terms, findings.known),
            recovered_parts=self.recovered_parts,
            shrinker=shrink,
            traits=replace(target.traits, reuse_obstacle=self.terms.behavior.reuse_obstacle),
        )
        return QueueExploration(surveyed, findings.paths)
