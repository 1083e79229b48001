"""Explains each call of a history with the model, in one pass and without a search.

A checker of linearizability has to search for an order of the calls. Here the database gives one. A process logs each
COMMIT that follows a write while it holds the write lock, so these lines are in the order in which the changes happen.

- A call that has committed takes effect at its last such line. The model must give its result there.
- A call that has committed nothing has no place in that order. Some state between its ``invoke`` and its ``return``
  must give its result, and stay as it is. A line comes a moment before its COMMIT, so the state before the latest
  line also counts, until that call has ended.
- A call that has failed with "database is locked" must have changed nothing.
- A call that was killed after its line may or may not have happened. The judge then follows both *worlds*, and drops
  one when a later result contradicts it. After a kill at a fault hook, only the declared outcome is possible.
- An auditor logs the rows that may have changed, twice a second and under the write lock. That ends any such doubt,
  so there are only ever a few worlds. It also shows a change that no call has reported.

The time for a call depends on the backlog, but not on the length of the history.
"""

import signal
from collections import Counter
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, field

from chaos.fleet.history import Event, Record, with_records
from chaos.fleet.measurements import Measurements
from chaos.fleet.system import Replay, Step, Unexplained, require_same
from chaos.targets import Target
from model.operations import OPERATIONS, ROLLED_BACK

MANY_CALLS = 20
"""The faults can make a few calls of one function fail in a row, but not this many without a single success."""
TRACEBACK_LINES = 6
"""Of a crash. That shows the last three frames, and the history has the rest."""


@dataclass(frozen=True)
class Problem:
    """The first thing that went wrong."""

    message: str
    at_ms: int
    items: tuple[Hashable, ...] = ()


@dataclass
class Judge[World: Hashable]:
    target: type[Target]
    replay: Replay[World]
    on_call: Callable[[Record, Step[World]], object] = lambda _record, _step: None
    """Gets each call that may have changed something, was killed at a hook, or cannot be explained."""
    measurements: Measurements = field(default_factory=Measurements)
    problem: Problem | None = None
    has_drained: bool = False
    has_final_rows: bool = False

    def __post_init__(self) -> None:
        self._worlds = [self.replay.initial]
        self._last_writer: Record | None = None
        self._before_last_writer: list[World] = []
        self._unexplained: dict[Record, tuple[Unexplained, Step[World]]] = {}
        self._finished: set[str] = set()
        self._invocations: Counter[str] = Counter()
        self._returned: set[str] = set()

    def read(self, events: Iterable[Event]) -> None:
        """Judge a history, up to its first problem."""
        for event, record in with_records(events):
            try:
                self._judge(event, record)
            except Unexplained as error:
                self.problem = Problem(str(error), event["at"], tuple(error.items))
                return
            self.measurements.note(event, self.replay.backlog(self._worlds[0]))

    def functions_without_a_result(self) -> list[str]:
        """Return those that were called often, and have never returned. A lock error is legal, but checks nothing."""
        often = [name for name, count in self._invocations.items() if count >= MANY_CALLS]
        return [name for name in often if name not in self._returned]

    def _judge(self, event: Event, record: Record | None) -> None:
        self.replay.note(event)
        if record and event is record.invocation:
            self._invocations[record.function] += 1
            if record.has_returned:
                self._returned.add(record.function)
        if record and not record.was_locked_out:
            self._follow(record, event)
        match event["kind"]:
            case "audit":
                self._audit(event)
            case "crash":
                *frames, error = (line for line in event["traceback"].splitlines() if line.strip(" ~^"))
                raise Unexplained("\n".join([f"{event['who']} has crashed: {error}", *frames[-TRACEBACK_LINES:]]))
            case "finished":
                self._finished.add(event["who"])
            case "exit" if event["status"] != -signal.SIGKILL and event["who"] not in self._finished:
                raise Unexplained(f"{event['who']} has ended by itself, with status {event['status']}")
            case "stuck":
                raise Unexplained(event["message"])
            case "drained":
                self.has_drained = True

    # Calls

    def _follow(self, record: Record, event: Event) -> None:
        if event is record.invocation:
            self.measurements.calls += 1
            if record.has_returned and not record.last_commit:
                self._explain(record, [*self._before_last_writer, *self._worlds])
        elif event is record.last_commit:
            self._commit(record)
        elif event is record.end:
            if record is self._last_writer:
                self._before_last_writer = []
            if record in self._unexplained:
                error, step = self._unexplained[record]
                self.on_call(record, step)
                raise Unexplained(
                    f"{error}\nit has committed nothing, and no state during the call explains it", error.items
                )
            if record.hook and not record.last_commit:
                self.on_call(record, self.replay.step(self._worlds[0], record))

    def _explain(self, record: Record, worlds: list[World]) -> None:
        """Look for a world in which a call has its result, and writes nothing. Remember the call if there is none."""
        for world in worlds:
            step = self.replay.step(world, record)
            try:
                self._check(record, step)
            except Unexplained as error:
                self._unexplained[record] = (error, step)
            else:
                self._unexplained.pop(record, None)
                return

    def _commit(self, record: Record) -> None:
        steps = [self.replay.step(world, record) for world in self._worlds]
        self.on_call(record, steps[0])
        worlds = [step.world for step in self._passing(steps, lambda step: self._check(record, step))]
        self._last_writer, self._before_last_writer = record, self._worlds
        if not record.has_returned:
            hooks = OPERATIONS[steps[0].call.operation].hooks if steps[0].call else {}
            if record.hook is None or record.hook not in hooks:
                worlds += self._worlds
            elif hooks[record.hook] == ROLLED_BACK:
                worlds = self._worlds
        self._go_on_with(worlds)
        for waiting in list(self._unexplained):
            self._explain(waiting, self._worlds)

    def _check(self, record: Record, step: Step[World]) -> None:
        name = f"in {record.who}, {record.function}()"
        if record.end and record.has_returned:
            error = record.end.get("error")
            require_same(
                self.target.model.Error(error) if error else record.end["result"], step.result, name, step.items
            )
            if step.changes_state and not record.last_commit:
                raise Unexplained(f"{name} must change a row, but has committed no transaction", step.items)
        if step.breach:
            raise Unexplained(f"{name} {step.breach}", step.items)

    # Rows

    def _audit(self, event: Event) -> None:
        if damage := event.get("damage"):
            raise Unexplained(f"the database is damaged: {damage}")
        self._go_on_with(self._passing(self._worlds, lambda world: self.replay.compare(world, event)))
        if event.get("is_final"):
            self.has_final_rows = True
            self.measurements.dead = self.replay.conclude(self._worlds[0])

    def _go_on_with(self, worlds: list[World]) -> None:
        worlds = list(dict.fromkeys(worlds))
        self._worlds = [self.replay.settle(worlds[0])] if len(worlds) == 1 else worlds

    @staticmethod
    def _passing[T](candidates: list[T], check: Callable[[T], None]) -> list[T]:
        """Return the candidates that pass a check. If none does, raise the error of the first."""
        passing, errors = [], []
        for candidate in candidates:
            try:
                check(candidate)
            except Unexplained as error:
                errors.append(error)
            else:
                passing.append(candidate)
        if not passing:
            raise errors[0]
        return passing
