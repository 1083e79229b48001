"""A breadth-first search of the real queue, in which the stages of the jobs say which states are new.

Design
------
Each sequence starts on an empty queue. It repeats the calls that first led to a state, and makes one move. An ending
and a drain then show whatever the move has damaged. The judge sees every result.

The order is that of a width-based planner: a move goes ahead if it is the first of its kind to meet some *feature*,
such as a first job that is dead, and next if it is the first to meet a pair of phases. So what a budget cuts off is
mostly combinations of what has been tried.

A breach is shrunk at once. Its trigger then excuses it, and the same sequence is made again, since it may break more.

Invariants:

- A breach counts only if it repeats on new handles. Otherwise, handles are not reused from then on.
- The budget counts calls and their statements, so the same queue gets the same search on any machine.
"""

from collections import Counter, deque
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from fencepost.gate.engine.probes import AdaptiveProbes
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.queues.causes import steps_of
from fencepost.gate.queues.judges import judge_of
from fencepost.gate.queues.moves import Move, ending, moves_from
from fencepost.gate.queues.sequences import Reached, before_the_drain, calls_of, make, quickly
from fencepost.gate.queues.shrinking import REPETITIONS, repeated, shortest
from fencepost.gate.queues.stages import Phase, features_of, jobs_in, key_of, outline_of
from fencepost.gate.violations.timeline import operations_in
from fencepost.gate.violations.violation import Violation
from fencepost.model.conventions import Guarantee
from fencepost.model.history import Operation
from fencepost.model.linearizability import final_states
from fencepost.model.queues.calls import Calls
from fencepost.model.queues.guarantees import FENCED
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.triggers import KnownBreach, event_of

WORK_ON_FILES = 50_000
WORK_ON_A_SERVER = 4_000
EVENTS_PER_CALL = 5  # a call with more statements, or file operations, counts as more work
MIN_SEQUENCES = 120  # at any effort; fewer would not reach the situations for races and kills
MAX_TRIGGERS = 6  # a guarantee that fails in more ways is excused in any history, since each costs a shrinking


@dataclass(frozen=True)
class Witness:
    """A shortest sequence that breaks a guarantee."""

    guarantee: Guarantee
    calls: Calls
    known: tuple[KnownBreach, ...]
    """The breaches that were excused when it was found."""


@dataclass
class Findings:
    """What a search has shown."""

    paths: list[Reached] = field(default_factory=list)
    """For each state, the first calls that have led to it."""
    witnesses: list[Witness] = field(default_factory=list)
    """One for each guarantee and each role with which such a sequence ends."""
    known: tuple[KnownBreach, ...] = ()
    sequences: int = 0
    moves_left: int = 0
    tested: Counter[str] = field(default_factory=Counter)


class _Edge(NamedTuple):
    start: Reached
    move: Move


def search(session: Session, effort: float) -> Findings:
    """Search the queue of a session, which must have been entered. This replaces the judge of its target."""
    work = WORK_ON_FILES if session.storage.kind is None else WORK_ON_A_SERVER
    return _Search(session, budget=work * effort).run()


class _Search:
    def __init__(self, session: Session, budget: float) -> None:
        self._session = session
        self._terms = judge_of(session.target).terms
        self._work_left = budget
        self._findings = Findings()
        self._keys: set[Hashable] = set()
        self._met: set[tuple[Hashable, Hashable]] = set()
        """Each kind of move with each feature and each outline that it is to meet."""
        self._causes: set[tuple[Guarantee, str]] = set()
        self._frontiers: list[deque[_Edge]] = [deque() for _ in range(4)]
        """The moves that meet a new feature, those that meet a new outline, the others on one job, and those on two."""

    @property
    def _judge(self) -> QueueJudge:
        return judge_of(self._session.target)

    def run(self) -> Findings:
        self._expand(Reached((), [self._judge.empty]))
        while (self._work_left > 0 or self._session.trials < MIN_SEQUENCES) and any(self._frontiers):
            edge = next(filter(None, self._frontiers)).popleft()
            reached = self._follow((*edge.start.calls, *edge.move.calls))
            if reached and edge.move.leads_on:
                self._expand(reached)
        return replace(
            self._findings,
            known=self._judge.known,
            sequences=self._session.trials,
            moves_left=sum(map(len, self._frontiers)),
            tested=self._session.tested,
        )

    def _expand(self, reached: Reached) -> None:
        jobs = jobs_in(reached.states)
        key = key_of(self._terms, jobs)
        is_late_among_two = len(jobs) > 1 and any(job.fences for job in jobs)  # their key does not show that
        if key in self._keys or is_late_among_two:
            return
        self._keys.add(key)
        self._findings.paths.append(reached)
        features = features_of(self._terms, jobs)
        outline = outline_of(self._terms, jobs)
        for move in moves_from(self._terms, reached.states):
            self._frontiers[self._rank(move, features, outline)].append(_Edge(reached, move))
            self._met.update((move.kind, each) for each in (*features, outline))

    def _rank(self, move: Move, features: set[Hashable], outline: tuple[Phase, ...]) -> int:
        if any((move.kind, feature) not in self._met for feature in features):
            return 0
        return 1 + len(outline) if (move.kind, outline) in self._met else 1

    def _follow(self, calls: Calls) -> Reached | None:
        """Make a sequence, and return where it has led before its ending. None if it fails only now and then."""
        while True:
            try:
                return quickly(self._session, partial(self._make, calls))
            except Violation as suspicion:
                if suspicion.guarantee is None:
                    raise
                violation = repeated(self._session, calls_of(before_the_drain(suspicion)), REPETITIONS)
            if violation:
                self._learn(shortest(self._session, violation))
            elif self._session.reuse.is_allowed:
                self._session.reuse.forbid()
            else:
                return None

    def _make(self, calls: Calls) -> Reached:
        trial = Trial(self._session)
        reached = make(trial, calls)
        make(trial, ending(self._terms, reached.states))
        drain = replace(self._judge.inquiry(trial.states), early_pauses=())  # the ending has looked at the leases
        trial.probes = AdaptiveProbes(inquiry=drain)
        trial.check_final_state()
        self._work_left -= sum(map(_work_of, operations_in(trial.steps)))
        return reached

    def _learn(self, violation: Violation) -> None:
        """Keep the witness of a new cause, and excuse its breach from now on."""
        judge = self._judge
        guarantee = violation.guarantee
        if guarantee is None:
            raise violation
        body = before_the_drain(violation)
        earlier = [operation for operation in body if operation is not violation.operations[-1]]
        roles = [step.role.name for step in steps_of(judge, earlier)]
        cause = (guarantee, "" if guarantee in FENCED else "".join(roles[-1:]))
        if cause not in self._causes:
            self._causes.add(cause)
            self._findings.witnesses.append(Witness(guarantee, calls_of(body), judge.known))

        # The judge itself ties a breach of the fence to a late ticket.
        is_general = guarantee in FENCED or sum(each.guarantee == guarantee for each in judge.known) >= MAX_TRIGGERS
        breach = KnownBreach(guarantee, () if is_general else _trigger_in(judge, earlier))
        self._session.target.model = replace(judge, known=(*judge.known, breach))


def _work_of(operation: Operation) -> float:
    return max(1, len(operation.trace.events) / EVENTS_PER_CALL) if operation.trace else 1


def _trigger_in(judge: QueueJudge, operations: Sequence[Operation]) -> tuple[str, ...]:
    events = []
    states = {judge.empty}
    for operation in operations:
        events.append(event_of(jobs_in(states), operation.call, operation.result))
        states = final_states(judge, [operation], states)
    return tuple(filter(None, events))
