"""The survey of a queue: what the measurements and the search have shown, before any other check starts."""

import pickle
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.queues.judges import judge_of
from fencepost.gate.queues.measurement import measure, measure_with_values
from fencepost.gate.queues.search import Findings, search
from fencepost.gate.queues.shrinking import shrink
from fencepost.gate.queues.situations import QueueExploration
from fencepost.gate.target.target import Target
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.terms import Terms
from fencepost.model.queues.triggers import KnownBreach
from fencepost.storage.parts import Part


@dataclass(frozen=True)
class Survey:
    """It takes seconds, so the first runner of a file passes it on to the others."""

    terms: Terms
    recovered_parts: Sequence[Part]
    findings: Findings | None = None
    """None if the search has not come to its end."""
    inherited: tuple[KnownBreach, ...] = ()
    """For other values than the usual ones: the breaches that need fewer of them, and so are not reported again."""
    others: Sequence[Survey] = ()
    """For the usual values: the survey of each other choice."""

    @property
    def value(self) -> str:
        """The label of the chosen values, or an empty string for the usual ones."""
        return self.terms.values.label

    @property
    def is_combination(self) -> bool:
        return len(self.terms.values.chosen) > 1

    def encode(self) -> str:
        return pickle.dumps(self).hex()

    @classmethod
    def decode(cls, text: str) -> Self:
        survey: Self = pickle.loads(bytes.fromhex(text))  # noqa: S301 - only our own processes write it
        return survey

    def exploration_of(self, target: Target) -> QueueExploration:
        """Return the situations, with a target whose judge knows the habits and excuses the known breaches."""
        findings = self.findings or Findings(known=self.inherited)
        surveyed = replace(
            target,
            model=QueueJudge(self.terms, findings.known),
            recovered_parts=self.recovered_parts,
            shrinker=shrink,
            traits=replace(target.traits, may_reuse_handles=self.terms.habits.handles_forget),
        )
        return QueueExploration(surveyed, findings.paths)


def measure_queue(earlier: Sequence[Survey], context: CheckContext) -> None:
    """Output a survey without findings. ``earlier`` has the surveys so far, beginning with that of the usual values."""
    with context.session as session:
        habits = measure_with_values(session, earlier[0].terms.habits) if earlier else measure(session)
    survey = Survey(replace(judge_of(context.target).terms, habits=habits), context.target.recovered_parts)
    if earlier:
        chosen = set(survey.terms.values.chosen)
        simpler = [each.findings for each in earlier if each.findings and chosen.issuperset(each.terms.values.chosen)]
        survey = replace(
            survey,
            recovered_parts=survey.recovered_parts or (earlier[0].recovered_parts if habits.has_one_process else ()),
            inherited=tuple(dict.fromkeys(breach for findings in simpler for breach in findings.known)),
        )
    context.output.append(survey.encode())


def search_queue(measured: Survey, context: CheckContext) -> None:
    """Output the whole survey. The target must follow the one that ``measure_queue`` has given."""
    with context.session as session:
        findings = search(session, context.effort)
    context.output.append(replace(measured, findings=findings).encode())
