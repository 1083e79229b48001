"""Makes one sequence of the search. What comes of it depends only on its calls and on the breaches known before.

An ending and a drain follow the calls, and show whatever they have damaged. The judge sees every result. A breach is
shrunk at once. Its trigger then excuses it, and the same sequence is made again, since it may break more.

A breach is a finding only if it repeats on new handles. A reused handle has had the storage reset under it, as no real
one has. So if its whole past fails a second time, the breach is put down to that, and handles are no longer reused. Any
other breach that does not repeat is kept, and makes the verdict unknown.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from fencepost.gate.engine.probes import AdaptiveProbes
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.queues.causes import role_calls_in
from fencepost.gate.queues.judges import judge_of, judged_by
from fencepost.gate.queues.moves import ending
from fencepost.gate.queues.sequences import Reached, before_the_drain, calls_of, make, quickly
from fencepost.gate.queues.shrinking import confirmed, repeated, shortest
from fencepost.gate.queues.stages import jobs_in
from fencepost.gate.queues.unrepeated import Unrepeated
from fencepost.gate.violations.timeline import operations_in
from fencepost.gate.violations.violation import Violation
from fencepost.model.conventions import Guarantee
from fencepost.model.history import Operation
from fencepost.model.linearizability import final_states
from fencepost.model.queues.calls import Calls
from fencepost.model.queues.case import RoleCall
from fencepost.model.queues.features import features_of
from fencepost.model.queues.guarantees import FENCED
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.triggers import LATE, KnownBreach, event_of

EVENTS_PER_CALL = 5  # a call with more statements, or file operations, counts as more work
MAX_TRIGGERS = 6  # a guarantee that fails in more ways is excused in any history, since each costs a shrinking


@dataclass(frozen=True)
class Witness:
    """A shortest sequence that breaks a guarantee."""

    guarantee: Guarantee
    calls: Calls
    known: tuple[KnownBreach, ...]
    """The breaches that were excused when it was found."""
    seen: Unrepeated
    """What to report if the calls pass in their own check."""
    role: str = ""
    """The role with which the sequence ends, or whose late call has broken a fence. It tells the causes apart."""


@dataclass
class SequenceOutcome:
    """The outcome of one sequence, including the breaches that it has shown."""

    known: tuple[KnownBreach, ...]
    """The breaches that were known before the sequence, followed by those that it has shown."""
    reached: Reached | None = None
    """Where the calls have led before their ending. None if they fail only now and then."""
    witnesses: list[Witness] = field(default_factory=list)
    unrepeated: Unrepeated | None = None
    work: float = 0
    """The calls and their statements, which unlike seconds are the same on any machine."""
    sequences: int = 0
    """How many sequences were made, including those that confirmed and shrank a breach."""
    tested: Counter[str] = field(default_factory=Counter)
    reuse_obstacle: str = ""


class SequenceRunner:
    """Makes the attempts of one process, in a session that has been entered. This replaces the judge of its target."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._terms = self._judge.terms
        self._on_open_handles: list[Calls] = []
        """The sequences since the last breach, which has closed the handles."""

    @property
    def _judge(self) -> QueueJudge:
        return judge_of(self._session.target)

    def make(self, calls: Calls, known: tuple[KnownBreach, ...]) -> SequenceOutcome:
        session = self._session
        if known != self._judge.known:
            session.target.model = replace(self._judge, known=known)
        session.trials = 0
        session.tested = Counter()
        outcome = SequenceOutcome(known)
        while not (outcome.reached or outcome.unrepeated):
            self._try(calls, outcome)
        return replace(outcome, sequences=session.trials, tested=session.tested, reuse_obstacle=session.reuse.obstacle)

    def _try(self, calls: Calls, outcome: SequenceOutcome) -> None:
        """Add to the outcome where the calls lead, or else what they break."""
        session = self._session
        trials_before = session.trials
        tested_before = session.tested.copy()
        self._on_open_handles.append(calls)
        try:
            outcome.reached, outcome.work = quickly(session, partial(self._make, calls))
        except Violation as suspicion:
            if suspicion.guarantee is None:
                raise
            seen = Unrepeated.of(suspicion)
            violation = confirmed(session, suspicion)
        else:
            return
        if violation:
            self._learn(shortest(session, violation), outcome)
        else:
            if session.reuse.is_allowed and self._fails_on_reused_handles():
                session.reuse.note_failure()
            else:
                outcome.unrepeated = seen
            # The repetitions are no new evidence, and their number depends on which runner has made the sequence.
            session.trials = trials_before
            session.tested = tested_before
        self._on_open_handles.clear()

    def _fails_on_reused_handles(self) -> bool:
        """Repeat every sequence since the handles were opened, on one set of handles. Return whether any fails."""
        reuse = self._session.reuse
        try:
            with reuse.on_new_handles(), reuse.on_reused_handles():
                for calls in self._on_open_handles:
                    self._make(calls)
        except Exception:  # noqa: BLE001 - a breach, or a storage that cannot be restored under the handles
            return True
        return False

    def _make(self, calls: Calls) -> tuple[Reached, float]:
        trial = Trial(self._session)
        reached = make(trial, calls)
        make(trial, ending(self._terms, reached.states))
        drain = replace(self._judge.inquiry(trial.states), early_pauses=())  # the ending has looked at the leases
        trial.probes = AdaptiveProbes(inquiry=drain)
        trial.check_final_state()
        return reached, sum(map(_work_of, operations_in(trial.steps)))

    def _learn(self, violation: Violation, outcome: SequenceOutcome) -> None:
        """Keep the witness, and excuse its breach from now on."""
        judge = self._judge
        guarantee = violation.guarantee
        if guarantee is None:
            raise violation
        body = before_the_drain(violation)
        is_known_bug = False
        if (plain := self._without_its_feature(guarantee, calls_of(body))) is not None:
            if general := repeated(self._session, plain):
                self._learn(shortest(self._session, general), outcome)
                return
            with judged_by(self._session.target, QueueJudge(self._terms)):
                is_known_bug = repeated(self._session, plain) is not None

        earlier = [operation for operation in body if operation is not violation.operations[-1]]
        unfenced = _unfenced_role(guarantee, role_calls_in(judge, body))
        if not is_known_bug:
            role = unfenced or "".join([step.role.name for step in role_calls_in(judge, earlier)][-1:])
            outcome.witnesses.append(Witness(guarantee, calls_of(body), judge.known, Unrepeated.of(violation), role))

        trigger = (LATE + unfenced,) if unfenced else _trigger_in(judge, earlier)
        if sum(each.guarantee == guarantee for each in judge.known) >= MAX_TRIGGERS:
            trigger = ()
        outcome.known = (*judge.known, KnownBreach(guarantee, trigger))
        self._session.target.model = replace(judge, known=outcome.known)

    def _without_its_feature(self, guarantee: Guarantee, calls: Calls) -> Calls | None:
        """A feature is blamed only for a bug that like calls without it do not show, too."""
        owners = [feature for feature in features_of(self._terms.behavior) if guarantee in feature.guarantees]
        plain = owners[0].without_it(calls) if owners else None
        return None if plain == calls else plain


def _unfenced_role(guarantee: Guarantee, steps: Sequence[RoleCall]) -> str:
    """Return the role whose late call has broken a fence. Whatever else that call can do has the same cause."""
    late = [step.role.name for step in steps if step.is_late and step.role.fence == guarantee]
    return late[-1] if late and guarantee in FENCED else ""


def _work_of(operation: Operation) -> float:
    return max(1, len(operation.trace.events) / EVENTS_PER_CALL) if operation.trace else 1


def _trigger_in(judge: QueueJudge, operations: Sequence[Operation]) -> tuple[str, ...]:
    events = []
    states = {judge.empty}
    for operation in operations:
        events.append(event_of(jobs_in(states), operation.call, operation.result))
        states = final_states(judge, [operation], states)
    return tuple(filter(None, events))
