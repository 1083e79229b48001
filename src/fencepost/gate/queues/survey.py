"""The survey of a queue: what the measurements and the search have shown, before any other check starts."""

import pickle
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.queues.judges import judge_of
from fencepost.gate.queues.measurement import measure, measure_with_value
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
    """For another value than the usual one: the breaches that need no such value, and so are not reported again."""
    others: Sequence[Survey] = ()
    """For the usual values: the survey of each other one."""

    @property
    def value(self) -> str:
        """The label of the chosen value, or an empty string for the usual ones."""
        chosen = self.terms.values.chosen
        return chosen.label if chosen else ""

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


def measure_queue(usual: Survey | None, context: CheckContext) -> None:
    """Output a survey without findings. For another value than the usual ones, pass the survey of those."""
    with context.session as session:
        habits = measure_with_value(session, usual.terms.habits) if usual else measure(session)
    survey = Survey(replace(judge_of(context.target).terms, habits=habits), context.target.recovered_parts)
    if usual and usual.findings:
        recovered_parts = survey.recovered_parts or (usual.recovered_parts if habits.has_one_process else ())
        survey = replace(survey, recovered_parts=recovered_parts, inherited=usual.findings.known)
    context.output.append(survey.encode())


def search_queue(measured: Survey, context: CheckContext) -> None:
    """Output the whole survey. The target must follow the one that ``measure_queue`` has given."""
    with context.session as session:
        findings = search(session, context.effort)
    context.output.append(replace(measured, findings=findings).encode())
