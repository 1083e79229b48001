"""The experiments of which the measurements of a queue are made. Time is simulated, so even a month passes at once."""

import math
import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.drivers.files.patch import ignoring_files
from fencepost.gate.engine.session import Session
from fencepost.gate.inference.imprints import Digest, digests_of
from fencepost.gate.queues.judges import judge_of
from fencepost.gate.target.operations import operation_error
from fencepost.model.base import WAIT, Call, Ticket
from fencepost.model.conventions import Answer
from fencepost.model.history import Operation
from fencepost.model.queues.behavior import MIN_LEASE_S, UNLIMITED, Behavior
from fencepost.model.queues.calls import DAY_S, JOB_NAMES, POLL, Calls, claim, wait
from fencepost.model.queues.drain import has_claimed
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.roles import CLAIM, PUT, Role
from fencepost.model.queues.terms import Terms
from fencepost.storage.parts import Part

JOB = JOB_NAMES[0]
LONGEST_S = 30 * DAY_S
COVERED_BACKOFFS = 6  # later ones can take days
WAITS_PER_LIFE = 8  # a sequence and its drain must end before the job expires
PRECISION = 1.03
SHORTEST_WAIT_S = 0.005  # a call that does not wait takes only a few ticks of the clock
MIN_FREE_BYTES = 2**20  # with less, even the first put of a job may fail for lack of space
ROUND_STEPS_S = (DAY_S, 3600, 60, 10, 5, 1, 0.1, 0.01)


class Experiment:
    """Sequential calls on a new storage."""

    def __init__(self, session: Session, judge: QueueJudge, on_wait: Callable[[], None]) -> None:
        session.go_to(None)
        self.latest = Ticket(0)
        """The ticket of the latest claim that has got a job."""
        self._session = session
        self._judge = judge
        self._on_wait = on_wait

    def call(self, call: Call) -> Operation:
        """Make a call. Each job goes to a new worker, so that no measurement depends on what a worker has done."""
        if call.ticket:
            call = self._next_claim
        started = self._session.clock.now()
        operation = self._session.invoker.call(call, self._judge.client_for(call))
        self._session.call_log.completed.append(operation)  # for the report, if a later call hangs
        if call.function != WAIT and self._session.clock.now() - started >= SHORTEST_WAIT_S:
            self._on_wait()
        if call.ticket and has_claimed(operation):
            self.latest = call.ticket
        return operation

    def follow(self, calls: Iterable[Call]) -> Experiment:
        for call in calls:
            self.call(call)
        return self

    def with_an_idle_worker(self) -> Experiment:
        """Start the next worker now. Otherwise its ``open`` might be what brings a job back."""
        self._session.clients.open(self._judge.client_for(self._next_claim))
        return self

    @property
    def _next_claim(self) -> Call:
        return claim(Ticket(self.latest.number + 1))

    def claim(self) -> object:
        """Return the job that the next worker gets, or None."""
        operation = self.call(POLL)
        return operation.result if has_claimed(operation) else None

    def claims_at_once(self) -> bool:
        """Return whether the job is there. A claim that takes longer than usual only shows that it comes later."""
        operation = self.call(POLL)
        return has_claimed(operation) and operation.seconds < self._judge.terms.behavior.claim_s + MIN_LEASE_S

    def answer(self, role: Role, ticket: Ticket | None = None) -> object:
        """Call a role, by default with the latest ticket."""
        return self.call(role(ticket or self.latest)).result

    def is_accepted(self, role: Role) -> bool:
        answer = self.answer(role)
        return answer in (True, None) or (answer is False and role.answer is Answer.NOTHING)

    def after(self, role: Role) -> Experiment:
        self.answer(role)
        return self

    def seconds_until_claimed(self, chores: Calls, first_s: float = 1) -> float | None:
        """Claim after longer and longer waits. Return the time until the job is there, or None if it never is."""
        total_s = step_s = 0.0
        while total_s < LONGEST_S:
            total_s += step_s
            operation = self.follow([wait(step_s), *chores] if step_s else chores).call(POLL)
            total_s += operation.seconds
            if has_claimed(operation):
                return total_s
            step_s = max(total_s, first_s)
        return None


Start = Callable[[], Experiment]


class Laboratory:
    """Makes experiments with one job, each of which may rely on the ``behavior`` that is known so far."""

    def __init__(self, session: Session, behavior: Behavior) -> None:
        self.session = session
        self.behavior = behavior
        self._terms = judge_of(session.target).terms
        self._series: list[Sequence[float]] = []

    @property
    def terms(self) -> Terms:
        return replace(self._terms, behavior=self.behavior)

    def learn(self, **behavior: Any) -> None:
        self.behavior = replace(self.behavior, **behavior)

    def mistake(self, role: Role, reason: str) -> ConfigError:
        """Return the error for a role that fails. The usual form of the role is only the last guess at the cause."""
        target = self.session.target
        remedy = role.usage
        if target.function("open").returns_nothing:
            remedy = "make open() return the handle"
        elif target.storage.kind is None and shutil.disk_usage(self.session.directory).free < MIN_FREE_BYTES:
            remedy = f"the disk of {self.session.directory.parent} is full"
        return operation_error(target.function(role.name), reason, remedy=remedy)

    def stored(self) -> dict[Part, Digest]:
        """Return what has been committed. The handles stay open, so that their tickets stay good."""
        storage = self.session.storage
        with ignoring_files():
            return digests_of(storage.logical_content(storage.snapshot(self.session.directory)))

    def empty(self) -> Experiment:
        return Experiment(self.session, QueueJudge(self.terms), on_wait=lambda: self.learn(has_waiting_calls=True))

    def waiting(self) -> Experiment:
        return self.empty().follow([PUT(JOB), *self.behavior.after_put])

    def held(self) -> Experiment:
        experiment = self.waiting()
        if not experiment.claim():
            raise self.mistake(CLAIM, "finds a job that was just put only sometimes")
        return experiment

    def delays(self, ending: Role | None = None) -> list[float]:
        """Return about how long the job takes to come back after each attempt. Without an ending, each one crashes."""
        experiment = self.held()
        delays: list[float] = []
        while len(delays) + 1 < max(UNLIMITED, (self.terms.options.attempts or 0) + 1):
            if ending:
                experiment.answer(ending)
            first_s = max(1, delays[-1] / 2) if delays else 1
            seconds = experiment.seconds_until_claimed(self.behavior.chores, first_s)
            if seconds is None:
                break
            delays.append(seconds)
        return delays

    def cover(self, *more: Sequence[float]) -> None:
        """Make the long wait longer than the first delays of each series, and count the attempts that it covers."""
        behavior = self.behavior
        series = self._series = [*self._series, *more]
        covered = max(COVERED_BACKOFFS, self.terms.options.attempts or 0)
        limit_s = min(DAY_S, (behavior.life_s or math.inf) / WAITS_PER_LIFE)
        long_s = min(max([behavior.long_s, *(2 * delay for each in series for delay in each[:covered])]), limit_s)
        long_s = math.ceil(max([long_s, *(each[0] for each in series if each)]))
        too_long = [index for each in series for index, delay in enumerate(each) if delay > long_s]
        self.learn(long_s=long_s, covered_attempts=min([covered, *too_long]) + 1)

    def recipe(self, start: Start, *, needs_time: bool) -> Calls | None:
        """Return the simplest calls after which the job can be claimed."""
        for recipe in dict.fromkeys(self._recipes()):
            begins_with_wait = bool(recipe) and recipe[0].function == WAIT
            if (begins_with_wait or not needs_time) and start().with_an_idle_worker().follow(recipe).claims_at_once():
                return recipe
        return None

    def _recipes(self) -> Iterator[Calls]:
        pause = wait(self.behavior.long_s)
        chores = self.behavior.chores
        yield from [(), chores, (pause,), (pause, *self.behavior.sweeps), (pause, *chores), (POLL,), (pause, POLL)]
        # A backoff may follow, or the first sweep may only mark the job.
        yield from [(pause, *chores, pause), (pause, POLL, pause), (pause, *chores) * 2, (pause, *chores) * 3]
        yield (pause, *chores, POLL) * 3

    def stays_away(self, start: Start, recipe: Calls | None, seconds: float) -> bool:
        """Return whether no worker gets the job if only the first wait of its recipe is replaced."""
        _, *rest = recipe or (wait(seconds), *self.behavior.sweeps)
        return not start().follow([wait(seconds), *rest]).claims_at_once()

    def backoff_s(self, start: Start, recipe: Calls | None) -> float:
        if not recipe or recipe[0].function != WAIT:
            return 0
        return boundary(partial(self.stays_away, start, recipe), ROUND_STEPS_S[-1], recipe[0].arguments[0])


def boundary(holds: Callable[[float], bool], low_s: float, high_s: float) -> float:
    """Return the roundest number of seconds at which a condition stops holding, such as 60 for 59.4 to 60.9."""
    while high_s > PRECISION * low_s:
        middle_s = math.sqrt(low_s * high_s)
        if holds(middle_s):
            low_s = middle_s
        else:
            high_s = middle_s
    multiples = [round(math.floor(high_s * 1.005 / step_s) * step_s, 2) for step_s in ROUND_STEPS_S]
    return next((seconds for seconds in multiples if seconds >= low_s), multiples[-1])
