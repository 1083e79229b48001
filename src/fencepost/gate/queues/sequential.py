"""The technique ``guarantees``, which reports what the search has found."""

import tempfile
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError, NotApplicable, Unsupported
from fencepost.base.notices import Topic, post
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.shared_work import SharedWork
from fencepost.gate.queues.discrepancies import Demonstration, Discrepancy, discrepancies
from fencepost.gate.queues.search import Findings, QueueSearch
from fencepost.gate.queues.sequence_runner import Witness
from fencepost.gate.queues.shrinking import REPETITIONS, for_report, repeated
from fencepost.gate.queues.survey import Survey
from fencepost.gate.queues.table import broken_in, tested_in, unrepeated_in, why_impossible, why_not_tried
from fencepost.gate.results import SEARCH, Priority
from fencepost.gate.stats import Stat
from fencepost.gate.target.syntax import location_of
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.guarantees import KEPT, SEQUENCES, Stated
from fencepost.gate.violations.violation import Violation
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.calls import Calls
from fencepost.model.queues.guarantees import BY_NAME, GUARANTEES, NO_EXCEPTIONS, NO_JOB_LOST
from fencepost.model.queues.judge import QueueJudge

STATES = Stat("states", plural="stages of the jobs", singular="stage of the jobs", is_trial=False)
MOVES_LEFT = Stat("moves left", plural="sequences left to a higher effort", is_trial=False)


class Sequential(Technique):
    """A part is a guarantee, a further cause of its breach as in "one-holder 2", a discrepancy, or ``SEARCH``."""

    name = Stated.name
    summary = "Takes two jobs through their stages with sequential calls, and judges what the callers are told."
    profile = Profile(
        injects_faults=False,
        checks_the_model=True,
        runs_first=True,
        needs_exploration=False,
        priorities=dict.fromkeys(BY_NAME, Priority.LIKELY),
    )

    def __init__(self, survey: Survey) -> None:
        self._survey = survey
        self._terms = survey.terms
        self._witnesses = _by_part(survey.findings.witnesses if survey.findings else ())
        self._unrepeated = survey.findings.unrepeated if survey.findings else {}
        self._shown = {each.demonstration.part: each for each in discrepancies(self._terms) if each.demonstration}

    def parts(self, target: Target) -> Sequence[str]:
        checked = [each for each in GUARANTEES if each not in self._terms.options.waived]
        checked += [each.guarantee for each in target.stated if not each.is_waived]
        checked = [each for each in checked if not why_impossible(each, self._survey)]
        return self._with_problems([SEARCH, *(each.name for each in checked)])

    def _with_problems(self, parts: Iterable[str]) -> list[str]:
        return list(dict.fromkeys([*parts, *self._witnesses, *self._unrepeated, *self._shown]))

    def run(self, context: CheckContext) -> None:
        findings = self._survey.findings
        if findings is None:
            self._repeat_unfinished(context)
            return
        if context.part == SEARCH:
            _count(context, findings)
        if witness := self._witnesses.get(context.part):
            violation = _breach(context, QueueJudge(self._terms, witness.known), witness.calls)
            raise violation or witness.seen.error()
        if unrepeated := self._unrepeated.get(context.part):
            raise unrepeated.error()
        if (discrepancy := self._shown.get(context.part)) and discrepancy.demonstration:
            self._demonstrate(context, findings, discrepancy, discrepancy.demonstration)
        elif guarantee := self._terms.guarantees.get(context.part):
            self._require_evidence(context, guarantee)
            if context.part not in broken_in(self._survey) | unrepeated_in(self._survey):  # as with another value
                context.stats[KEPT] += 1

    def _demonstrate(
        self, context: CheckContext, findings: Findings, discrepancy: Discrepancy, demonstration: Demonstration
    ) -> None:
        """Raise the discrepancy as a finding. If a known breach is in the way, it is a gap."""
        judge = QueueJudge(replace(self._terms, behavior=demonstration.behavior), findings.known)
        violation = _breach(context, judge, demonstration.calls)
        if violation is None:
            _post_gap(context, f"{discrepancy.text}; {demonstration.remedy}")
            return
        guarantee = replace(discrepancy.guarantee, breach=discrepancy.text, remedy=demonstration.remedy, waiver="")
        named = [each for each in violation.operations if each.call.function == str(demonstration.culprit)]
        raise replace(violation, guarantee=guarantee, culprit=named[-1] if named else violation.culprit, notes=())

    def _require_evidence(self, context: CheckContext, guarantee: Guarantee) -> None:
        """Skip a guarantee that no sequence could break. That is a gap if the user must be relying on it."""
        if tested_in(self._survey)[guarantee.name]:
            return
        reason = why_not_tried(guarantee, self._survey)
        text = f"{guarantee.name} was not tried: {reason}"
        if guarantee.is_stated:
            post(Topic.GAP, next(each.gap for each in context.target.stated if each.guarantee == guarantee))
        elif guarantee in self._terms.options.required:
            _post_gap(context, f"{text}; change that, or do not require it")
        elif guarantee == NO_JOB_LOST:
            _post_gap(context, f'{text}; or else write waive="{guarantee.name}"')
        raise NotApplicable(reason)

    def _repeat_unfinished(self, context: CheckContext) -> None:
        """A call has hung, or has ended the process. Let that happen again, in a check that can report it."""
        if context.part != NO_EXCEPTIONS.name:
            raise Unsupported(f"a call did not return, as {self.name}[{NO_EXCEPTIONS.name}] shows")
        _search_again(context)


class SequentialWithValue(Sequential):
    """Reports only what the usual values have not shown. Their checks count the evidence of all searches."""

    def __init__(self, survey: Survey, usual: Survey) -> None:
        super().__init__(survey)
        shown = [each.text for each in discrepancies(usual.terms)]
        self._shown = {part: each for part, each in self._shown.items() if each.text not in shown}

    def parts(self, target: Target) -> Sequence[str]:  # noqa: ARG002 - the survey is that of the target
        return self._with_problems([SEARCH])

    def run(self, context: CheckContext) -> None:
        findings = self._survey.findings
        if findings is None:
            _search_again(context)
        elif context.part == SEARCH:
            _count(context, findings)
        else:
            super().run(context)


def parts_with_evidence(survey: Survey) -> list[str]:
    """Return the parts that have calls with which to show a bug, even if the search has not come to its end."""
    if survey.findings is None:
        return []
    shown = [each.demonstration.part for each in discrepancies(survey.terms) if each.demonstration]
    return [*_by_part(survey.findings.witnesses), *([] if survey.is_under_way else shown)]


def _post_gap(context: CheckContext, text: str) -> None:
    post(Topic.GAP, f"{location_of(context.target.module, 'MODEL')}: {text}")


def _count(context: CheckContext, findings: Findings) -> None:
    context.stats.update({SEQUENCES: findings.sequences, STATES: len(findings.paths), MOVES_LEFT: findings.moves_left})
    context.coverage.reuse_obstacle = findings.reuse_obstacle


def _search_again(context: CheckContext) -> None:
    with context.session as session:
        for _ in QueueSearch(session, SharedWork(Path(tempfile.mkdtemp(dir=context.scratch)))).run(context.effort):
            pass
    raise ConfigError("a call of the search did not return, but that did not happen again")


def _by_part(witnesses: Sequence[Witness]) -> dict[str, Witness]:
    counts: Counter[str] = Counter()
    by_part = {}
    for witness in witnesses:
        name = witness.guarantee.name
        counts[name] += 1
        by_part[name if counts[name] == 1 else f"{name} {counts[name]}"] = witness
    return by_part


def _breach(context: CheckContext, judge: QueueJudge, calls: Calls) -> Violation | None:
    context.target.model = judge  # for the rest of this process, since the diagnosis needs it, too
    with context.session as session:
        violation = repeated(session, calls, REPETITIONS)
        return violation and for_report(session, violation)
