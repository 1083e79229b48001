"""What a race or a crash has done wrong."""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple, Self

from fencepost.findings.kinds import Kind, Symptom
from fencepost.model.effects import Attempt
from fencepost.races.statements import Statement
from fencepost.web.data.options import Declarations
from fencepost.web.data.rules import EXCUSES, Evidence, Rank, Rule
from fencepost.web.data.units import Reason
from fencepost.web.execution.changes import Change, Changes, without_times
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.replay.messages import Effect

THE_CACHE = "the cache"
"""The subject of a harm that involves no table."""


class Proof(NamedTuple):
    """A consequence, and what shows it."""

    evidence: Evidence
    change: Change | None = None
    """The wrong cell, or the row that is too many or missing."""


class WrongAmount(NamedTuple):
    """A number in the response of a later request that no correct run gives it."""

    name: str
    """Its path in the JSON, or empty if it is the whole body."""
    actual: str
    expected: str


@dataclass(frozen=True)
class Harm:
    """How the outcome of a race or a crash differs from the nearest correct one, and the rule that ranks it."""

    symptom: Symptom
    subject: str
    """The table or the effect that is wrong."""
    extra: Changes = field(default_factory=Counter)
    """The changes that the nearest serial order does not make."""
    missing: Changes = field(default_factory=Counter)
    """The changes that only the nearest serial order makes."""
    effect: Effect | None = None
    is_stuck: bool = False
    """Whether a crash has left a flag that is meant to be set only while the request runs."""
    invariant: str = ""
    """The name of the invariant that is broken, if any."""
    follower: str = ""
    """The endpoint of the later request that goes wrong, if that is another endpoint."""
    follower_test: str = ""
    wrong_amount: WrongAmount | None = None
    """What that endpoint reports, if it does not fail."""
    is_exception: bool = False
    """Whether the symptom is an unhandled exception."""
    proof: Proof | None = None
    rule: Rule = Rule.NO_EVIDENCE
    former_subject: str = ""
    """The table that a legacy entry names for this outcome, if that may be another one."""

    def __post_init__(self) -> None:
        assert self.rule.rank is not Rank.DISMISSED, "a dismissal is a bare rule"

    @property
    def is_error(self) -> bool:
        return self.rule.rank is Rank.ERROR

    @property
    def is_damage(self) -> bool:
        """Whether it is an error that lasts. A mere exception must not end the search for one."""
        return self.is_error and not self.is_exception

    @property
    def is_only_in_responses(self) -> bool:
        return self.symptom is Symptom.ACCEPTED_TWICE and not self.extra

    @property
    def cause(self) -> Hashable:
        """A key that is equal for the outcomes of which only one is followed up.

        Errors are alike if they have the same consequence, as when each of five crash points loses the same row. Any
        note may still turn out to matter, so notes are alike only in the same columns. So are lost updates: a request
        may lose those of two columns in two windows, and if one is accepted, the other must still show.
        """
        if not self.is_error or self.symptom is Symptom.LOST_UPDATE:
            return self.symptom, self.subject, self.rule, self.affects
        if self.symptom in (Symptom.BROKEN, Symptom.BROKEN_INVARIANT):
            return self.symptom, self.invariant
        shown_in = self.proof.change.name if self.proof and self.proof.change else self.subject
        return self.symptom, shown_in, self.rule

    @property
    def affects(self) -> frozenset[str]:
        """The names of what is wrong, as in ``Finding.affects``."""
        if self.is_exception:
            return frozenset({"response"})
        changes = self.extra + self.missing
        names = {change.name for change in without_times(changes) or changes}
        if self.invariant:
            names.add(f"invariant {self.invariant}")
        return frozenset(names or {self.subject})

    @property
    def is_excused(self) -> bool:
        return self.rule in EXCUSES

    def covers(self, other: Self) -> bool:
        """Return whether a finding of this harm says all that a finding of another harm would."""
        is_as_bad = self.is_error or self.rule is other.rule
        is_same_symptom = (self.symptom, self.subject) == (other.symptom, other.subject)
        return is_as_bad and is_same_symptom and self.affects >= other.affects

    def shown_by(self, proof: Proof | None) -> Self:
        """Return the harm as an error if there is a proof, and otherwise unchanged.

        The exception is a mock that is only named like an effect: ``take_fee`` may just compute a sum. Its harm keeps
        the proof but remains a note, unless the proof is that a later request breaks.
        """
        if proof is None:
            return self
        is_guessed_effect = self.effect is not None and self.effect.is_guess
        rests_on_name = is_guessed_effect and proof.evidence is not Evidence.STAYS_BROKEN
        return replace(self, proof=proof, rule=Rule.MOCKED_EFFECT if rests_on_name else self._rule_as_error)

    def as_note(self, rule: Rule) -> Self:
        """Return the harm without its proof, which this rule refutes."""
        return replace(self, proof=None, rule=rule)

    def lowered(self, rule: Rule) -> Self:
        """Return an error as a note that keeps its proof, because this rule doubts that production can get there."""
        return replace(self, rule=rule) if self.is_error else self

    def as_configured(self, declarations: Declarations) -> Self:
        """Return the harm with the rank that the user has given to its symptom, if any."""
        if self.symptom in declarations.notes:
            return self.lowered(Rule.LOWERED)
        lacks_only_evidence = self.rule in {Rule.NO_EVIDENCE, Rule.REPAIRED, Rule.MOCKED_EFFECT, *EXCUSES}
        if self.symptom in declarations.errors and lacks_only_evidence:
            return replace(self, rule=self._rule_as_error)
        return self

    @property
    def _rule_as_error(self) -> Rule:
        if self.is_exception:
            return Rule.EXCEPTION
        return Rule.CHECKED_DUPLICATE if self.symptom is Symptom.DUPLICATE_ROWS else Rule.HARM


Judgment = Harm | Rule
"""What triage makes of a rejected outcome: a harm, or the rule that dismisses it."""


def check_judgment(judgment: Judgment | None) -> None:
    """Assert the invariants of the package for a new judgment, to which the user's ranks are not applied yet."""
    if isinstance(judgment, Rule):
        assert judgment.rank is Rank.DISMISSED, "only a dismissal has no harm"
    elif judgment is not None:
        assert judgment.proof is not None or not judgment.is_error, "a harm is a note until it has a proof"


def worst(harms: Iterable[Harm | None]) -> Harm | None:
    """Return the most severe harm. The rank goes before the symptom, so that a note hides no error."""

    def mildness(harm: Harm) -> tuple[Rank, bool, bool, bool, int]:
        is_conspicuous = harm.is_error or harm.is_exception or harm.symptom.is_harmful
        return harm.rule.rank, harm.proof is None, harm.is_excused, not is_conspicuous, harm.symptom.rank

    return min(filter(None, harms), key=mildness, default=None)


def is_broken(run: RequestRun, references: Sequence[RequestRun]) -> bool:
    """Return whether the last request of a run, which follows a race or a crash, finds its endpoint broken.

    The request must get a response that no request gets in the serial runs ``references``. For example, it gets a 500
    because there are two rows now, or a 423 because a crash has left a lock.
    """
    usual = {outline for reference in references for outline in reference.outlines}
    if run.outlines[-1] in usual:
        return False
    if run.results[-1].has_failed:
        return True
    # A change of password logs its user out, so a serial repeat gets a 401, and never shows the view's own refusal.
    repeats = [reference.results[-1].response for reference in references]
    usual_refusal_is_unknown = any(response and response.reason is Reason.LOGGED_OUT for response in repeats)
    return not (usual_refusal_is_unknown or is_only_redirected_elsewhere(run, len(run.results) - 1, references[0]))


def is_only_redirected_elsewhere(run: RequestRun, actor: int, reference: RequestRun) -> bool:
    """Return whether a request has done its usual work, and at most the target of its redirect is another one.

    The usual work is that of the first request of ``reference``. A view may redirect to ``/posts/hello`` once, and to
    ``/posts/hello-2`` the next time, which is no refusal.
    """
    responses = (run.results[actor].response, reference.results[0].response)
    both_are_redirected = all(response and response.is_redirect for response in responses)
    writing_lines = [each.request.stack for each in writes_of(run, actor)]
    usual_lines = [each.request.stack for each in writes_of(reference, 0)]
    return both_are_redirected and writing_lines == usual_lines


def writes_of(run: RequestRun, actor: int) -> list[Statement]:
    return [each for each in run.statements if each.actor == actor and each.has_committed_writes]


def as_broken(judgment: Judgment | None, run: RequestRun) -> Harm:
    """Return the harm of a run after which the endpoint is broken, even if its rows look right."""
    if not isinstance(judgment, Harm):
        judgment = Harm(Symptom.BROKEN, first_written(run, tables_of(run.changes)) or THE_CACHE)
    return replace(judgment, symptom=Symptom.BROKEN, is_exception=False).shown_by(Proof(Evidence.STAYS_BROKEN))


def as_violation(judgment: Judgment | None, run: RequestRun) -> Harm:
    """Return the error of a run that has broken an invariant of the user, whatever triage has made of the run.

    If triage has found wrong rows, the error is about those. Otherwise it names the first table that was written.
    """
    name = min(run.violations)
    if isinstance(judgment, Harm) and not judgment.is_excused and judgment.subject in run.observation.changed_tables:
        harm = Harm(Symptom.BROKEN_INVARIANT, judgment.subject, judgment.extra, judgment.missing, invariant=name)
    else:
        subject = first_written(run, tables_of(run.changes) or run.observation.changed_tables)
        harm = Harm(Symptom.BROKEN_INVARIANT, subject, invariant=name)
    return harm.shown_by(Proof(Evidence.STAYS_BROKEN))


def surplus_effects(run: RequestRun, attempts: Sequence[Attempt], reference: RequestRun) -> list[Effect]:
    """Return the effects of a run that a correct run does not have, or not as often."""
    found = run.testbed.effect_rules.compare(attempts, reference.effect_calls, usual=())
    return [run.effect_of(each.effect) for each in found if each.kind is not Kind.LOST_EFFECT]


def lost_effects(run: RequestRun, attempts: Sequence[Attempt], reference: RequestRun) -> list[Effect]:
    """Return the effects of a correct run that this run lacks."""
    found = run.testbed.effect_rules.compare(attempts, reference.effect_calls, usual=())
    return [reference.effect_of(each.effect) for each in found if each.kind is Kind.LOST_EFFECT]


def tables_of(changes: Changes) -> set[str]:
    return {change.table for change in changes}


def first_written(run: RequestRun, tables: Collection[str]) -> str:
    """Choose the subject of a finding among these tables: the one that the run writes first.

    If the scenario has made something scarce in one of the tables, such as the stock, that table is preferred. If the
    run writes none of them, the first name in the alphabet is taken. Without any table, the result is empty.
    """
    tables = run.testbed.contended.intersection(tables) or tables
    written = [region.name for statement in run.statements for region in sorted(statement.effects.writes)]
    return next((table for table in written if table in tables), min(tables, default=""))
