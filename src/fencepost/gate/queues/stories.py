"""Stories: sequences of calls without any fault, in which each role meets a timely, a late and a stale ticket.

An explored model has thousands of transitions to replay, which takes minutes on a server. But the bugs of a queue lie
where a ticket meets the state of its job, and some dozens of stories cover those places. A drain follows each.
"""

from collections.abc import Iterator, Sequence

from fencepost.base.errors import ConfigError, Unsupported
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.observer import probes_of
from fencepost.gate.engine.probes import Drain
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.shrink import shrink_calls
from fencepost.gate.queues.situations import PUT_A, PUT_B, T1, T2, T3, claim, present, uses_of
from fencepost.gate.queues.survey import Survey, Witness, why_not_tried
from fencepost.gate.results import Priority
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.violations.timeline import operations_in
from fencepost.model.base import RESTART, Ticket
from fencepost.model.history import Operation, in_sequence
from fencepost.model.queue_guarantees import BY_NAME, GUARANTEES, NO_EXCEPTIONS, Guarantee, Role
from fencepost.model.queue_habits import UNLIMITED, Calls, wait
from fencepost.model.queue_judge import QueueJudge, rounded

NEARLY_SHARE = 0.9  # of a stated lease
REPETITIONS = 3  # a queue may choose its job, or its backoff, at random

STORIES = Stat("stories", plural="call sequences", singular="call sequence")
KEPT = Stat("guarantees kept", singular="guarantee kept")


def stories(judge: QueueJudge) -> list[Calls]:
    """Return the stories of a queue, the simplest first."""
    held = (PUT_A, *judge.habits.after_put, claim(T1))
    sequels = [*_timely(judge), *_late(judge), *_stale(judge), *_repeated(judge)]
    return [(*held, *sequel) for sequel in dict.fromkeys(sequels)]


def _timely(judge: QueueJudge) -> Iterator[Calls]:
    habits = judge.habits
    sweeps = tuple(call for call in habits.chores if call != RESTART)
    pauses = [judge.short_wait(judge.lease_s)]
    if judge.options.lease_s:
        pauses.append(wait(rounded(NEARLY_SHARE * judge.options.lease_s)))
    beginnings = [(), (claim(T2),), (PUT_B, *habits.after_put, claim(T2))]
    beginnings += [(pause, *sweeps, claim(T2)) for pause in pauses]
    for beginning in beginnings:
        yield from _uses(judge, beginning)
        if Role.EXTEND in habits.roles:
            yield from _while_it_lasts(judge, (*beginning, present(Role.EXTEND, T1)), T1, judge.extension_s)
    yield PUT_B, *habits.after_put, claim(T2), present(Role.ACK, T2)
    if judge.overdue_calls:
        yield judge.overdue_calls
    if habits.after_nack is not None:
        retried = (present(Role.NACK, T1), *habits.after_nack, claim(T2))
        yield from _while_it_lasts(judge, retried, T2, judge.lease_s)


def _late(judge: QueueJudge) -> Iterator[Calls]:
    """The lease has expired, and nobody has taken the job over yet."""
    recipe = judge.habits.after_crash or ()
    for done in range(1, len(recipe) + 1) if judge.habits.has_takeovers else ():
        yield from _uses(judge, recipe[:done])
        if Role.NACK in judge.habits.roles:  # both the expiry and the nack may put the job back
            retried = (*recipe[:done], present(Role.NACK, T1), *(judge.habits.after_nack or ()), claim(T2))
            yield from _while_it_lasts(judge, retried, T2, judge.lease_s)
        if Role.EXTEND in judge.habits.roles:
            yield from _while_it_lasts(judge, (*recipe[:done], present(Role.EXTEND, T1)), T1, judge.extension_s)


def _stale(judge: QueueJudge) -> Iterator[Calls]:
    habits = judge.habits
    if habits.after_crash is None:
        return
    taken_over = (*habits.after_crash, claim(T2))
    yield from _while_it_lasts(judge, taken_over, T2, judge.lease_s)
    if not habits.has_takeovers:
        return
    for use in uses_of(T1, judge):
        yield from _while_it_lasts(judge, (*taken_over, use), T2, judge.lease_s)
    done = (present(Role.ACK, T2),)
    # SQLite gives the id of a deleted row to the next one, so an old ticket may fit another job.
    reused = (*done, PUT_B, *habits.after_put)
    sequels = [(), done, habits.after_crash, (*habits.after_crash, claim(T3)), reused, (*reused, claim(T3))]
    if Role.NACK in habits.roles:
        sequels.append((present(Role.NACK, T2),))
    for sequel in sequels:
        yield from _uses(judge, (*taken_over, *sequel))


def _repeated(judge: QueueJudge) -> Iterator[Calls]:
    """The job is handed out until it has no attempts left."""
    habits = judge.habits
    stated = judge.options.attempts or 0
    pause = (wait(max(habits.long_s, habits.crash_wait_s)), *habits.chores)
    crashes = max(habits.crash_attempts, stated) + 1
    yield tuple(call for number in range(2, crashes + 1) for call in (*pause, *_rest(judge), claim(Ticket(number))))
    if Role.NACK in habits.roles:
        failures: Calls = ()
        for number in range(1, stated + 1 if stated else min(habits.failure_attempts, UNLIMITED // 2) + 1):
            failures += (present(Role.NACK, Ticket(number)), *(habits.after_nack or ()), claim(Ticket(number + 1)))
        yield failures


def _rest(judge: QueueJudge) -> Calls:
    """Return what else it takes to bring a job back after the first wait and the chores."""
    return (judge.habits.after_crash or ())[1 + len(judge.habits.chores) :]


def _uses(judge: QueueJudge, beginning: Calls) -> Iterator[Calls]:
    yield beginning
    yield from ((*beginning, use) for use in uses_of(T1, judge))


def _while_it_lasts(judge: QueueJudge, beginning: Calls, holder: Ticket, lease_s: float) -> Iterator[Calls]:
    """See whether a holder still has its job near the end of its lease, after any backoff has ended."""
    later = (*beginning, judge.short_wait(lease_s))
    yield later
    yield *later, *(call for call in judge.habits.chores if call != RESTART), present(Role.ACK, holder)


def find_witnesses(session: Session, judge: QueueJudge) -> dict[str, Witness]:
    """Tell each story, and return the first that breaks each guarantee. The session must have been entered."""
    witnesses: dict[str, Witness] = {}
    may_reuse = session.storage.kind is not None and session.reuse.is_allowed and not session.target.recovered_parts
    for number, story in enumerate(stories(judge)):
        if may_reuse and number:
            with session.reuse.on_reused_handles():
                suspected = judge.breaches(_tell(session, judge, story))
            if all(guarantee.name in witnesses for guarantee in suspected):
                continue
        with session.reuse.on_new_handles():
            broken = judge.breaches(_tell(session, judge, story))
        made = tuple(operation.call for operation in operations_in(session.call_log.completed))
        for guarantee in broken:
            others = tuple(other.name for other in broken if other != guarantee)
            witnesses.setdefault(guarantee.name, Witness(made, others))
    return witnesses


def _tell(session: Session, judge: QueueJudge, story: Calls) -> list[Operation]:
    """Make the calls of a story and of the drain, and return them with their results."""
    session.go_to(None)
    history = []
    for call in filter(session.call_log.has_tickets_for, story):
        history.append(session.invoker.call(call, judge.worker_of(call)))
        session.call_log.completed.append(history[-1])  # for the report, if a later call hangs
    drain = probes_of(session.target)
    assert isinstance(drain, Drain)
    return in_sequence([*history, *drain.history(session.observer.observe_final(drain))])


class Stories(Technique):
    """Each part is a guarantee. The stories were told while the file was loading; a broken one is now shrunk."""

    name = "guarantees"
    summary = "Makes sequential calls with timely, late and stale tickets, and judges what the callers are told."
    profile = Profile(
        injects_faults=False,
        checks_the_model=True,
        runs_first=True,
        needs_exploration=False,
        priorities=dict.fromkeys(BY_NAME, Priority.LIKELY),
    )

    def __init__(self, survey: Survey) -> None:
        self._survey = survey

    def parts(self, target: Target) -> Sequence[str]:
        assert target.judge
        waived = target.judge.options.waived
        return [each.name for each in GUARANTEES if each not in waived and not why_not_tried(each, target.judge)]

    def run(self, context: CheckContext) -> None:
        assert context.target.judge
        judge = QueueJudge(options=context.target.judge.options, habits=context.target.judge.habits)
        guarantee = BY_NAME[context.part]
        if self._survey.witnesses is None:
            self._repeat_unfinished(context, judge, guarantee)
        elif witness := self._survey.witnesses.get(guarantee.name):
            _raise_breach(context, judge, guarantee, witness)
        context.stats[KEPT] += 1
        if guarantee is GUARANTEES[0]:  # the report adds up all parts
            context.stats[STORIES] += len(stories(judge))

    def _repeat_unfinished(self, context: CheckContext, judge: QueueJudge, guarantee: Guarantee) -> None:
        """A call has hung, or has ended the process. Let that happen again, in a check that can report it."""
        if guarantee is not NO_EXCEPTIONS:
            raise Unsupported(f"a call did not return, as {self.name}[{NO_EXCEPTIONS.name}] shows")
        with context.session as session:
            find_witnesses(session, judge)
        raise ConfigError("a call did not return while the file was loading, but that did not happen again")


def _raise_breach(context: CheckContext, judge: QueueJudge, guarantee: Guarantee, witness: Witness) -> None:
    context.target.model = judge.waiving(BY_NAME[name] for name in witness.also_broken)  # only in this check's process
    operations = [Operation(call, None, judge.worker_of(call)) for call in witness.story]
    with context.session as session:
        for _ in range(REPETITIONS):
            if violation := shrink_calls(session, operations):
                raise violation
    raise ConfigError(f"{guarantee.name} was broken once, but not when the same calls were repeated")
