"""Shrinks a failing sequence of calls.

Hypothesis shrinks the numbers that it has drawn. Here their meaning depends on all earlier calls, so it needs thousands
of runs for a long sequence, and gives up by the clock. This module works on the calls themselves, as delta debugging
does. It has no randomness and no time limit, so a seed gives the same report on any machine.

A candidate is the sequence with some calls removed or changed. The later calls are *replayed* after their new history
in two ways: with the same values but current tickets, or with the same choices (see ``choices.py``). A candidate is
taken if it fails and is simpler by ``_complexity``, so the search ends.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import combinations
from types import ModuleType

from chaos.targets import Target
from model import worker
from model.arguments import History
from model.calls import REOPEN, Call, Transition
from model.operations import QUEUE, RECEIVER
from model.worker import ticket_of
from stateful_tests.choices import Choice
from stateful_tests.comparison import Mismatch
from stateful_tests.scenarios import plain_calls
from stateful_tests.violations import Violation, check_calls

MAX_LENGTH_FOR_PAIRS = 20

Failure = Mismatch | Violation
Path = Sequence[Transition]
Pass = Callable[[Path], Iterator[Path]]
"""Yields the candidates of one kind."""


def shrunk(failure: Failure, module: ModuleType) -> Failure:
    """Return the failure of the simplest sequence that can be found, with the notes of Hypothesis."""
    shrinker = _Shrinker(failure, module)
    while any(shrinker.exhaust(candidates) for candidates in PASSES):
        pass
    shrinker.failure.__notes__ = getattr(failure, "__notes__", [])
    return shrinker.failure


class _Shrinker:
    def __init__(self, failure: Failure, module: ModuleType) -> None:
        self.failure = failure
        self._module = module
        self._path = _path_of(failure.target, failure.calls)
        self._tried: set[str] = set()

    def exhaust(self, candidates: Pass) -> bool:
        """Apply a pass until none of its candidates is taken. Return whether any was."""
        start = self._path
        while any(self._take(path) for candidate in candidates(self._path) for path in self._replays(candidate)):
            pass
        return self._path is not start

    def _replays(self, candidate: Path) -> Iterator[Path]:
        for call_after in (_with_the_same_values, _with_the_same_choices):
            history = History(self.failure.target.model.State())
            path = []
            for step in candidate:
                if step.call is REOPEN:
                    path.append(Transition(history, REOPEN))
                elif step.operation.can_be_called(history):
                    call = call_after(step, history).with_kill(step.call.killed_at)
                    path.append(Transition(history, call.as_it_happens(history.state)))
                    history = path[-1].next_history()
            yield path

    def _take(self, path: Path) -> bool:
        calls = [step.call for step in path]
        if repr(calls) in self._tried or not _is_simpler(path, self._path):
            return False
        self._tried.add(repr(calls))
        try:
            check_calls(self.failure.target, self._module, calls)
        except (Mismatch, Violation) as failure:
            self.failure = failure
            self._path = _path_of(failure.target, failure.calls)  # it may have failed before its end
            return True
        return False


def _path_of(target: type[Target], calls: Sequence[Call]) -> Path:
    history = History(target.model.State())
    path = []
    for call in calls:
        path.append(Transition(history, call))
        history = path[-1].next_history()
    return path


def _is_simpler(path: Path, other: Path) -> bool:
    return len(path) < len(other) or (len(path) == len(other) and _complexity(path) < _complexity(other))


def _complexity(path: Path) -> tuple[object, ...]:
    """A kill or a ``run_once`` is harder to read than a plain call, and each first option is the plainest."""
    steps = [step for step in path if step.call is not REOPEN]
    kills = sum(step.call.killed_at is not None for step in steps)
    composed = sum(not step.operation.is_transaction for step in steps)
    return len(path), kills, composed, [Choice.of(step).indices for step in steps]


# Replaying a call


def _with_the_same_choices(step: Transition, history: History) -> Call:
    return Choice.of(step).call_after(history)


def _with_the_same_values(step: Transition, history: History) -> Call:
    """A ticket that was the current one of its job is that again."""
    was_current = set(map(ticket_of, getattr(step.before, "jobs", ())))
    current = {job.id: ticket_of(job) for job in getattr(history.state, "jobs", ())}

    def renewed(value: object) -> object:
        if isinstance(value, list):
            return list(map(renewed, value))
        if value in step.tickets and value in was_current:
            return current.get(value.id) or value
        return value

    return Call(step.call.operation, *map(renewed, step.call.arguments))


# The passes


def _without_a_job(path: Path) -> Iterator[Path]:
    for job in getattr(path[-1].after, "jobs", ()) if path else ():
        yield [step for step in path if [each.id for each in step.jobs.written] != [job.id]]


def _without_a_run_of_calls(path: Path) -> Iterator[Path]:
    yield [step for step in path[:-1] if step.changes_state] + list(path[-1:])
    for length in (16, 8, 4, 3, 2, 1):
        for start in reversed(range(0, len(path) - length, max(1, length // 4))):
            yield [*path[:start], *path[start + length :]]


def _without_two_calls(path: Path) -> Iterator[Path]:
    for pair in combinations(path[:-1], 2) if len(path) <= MAX_LENGTH_FOR_PAIRS else ():
        yield [step for step in path if step not in pair]


def _with_a_plainer_call(path: Path) -> Iterator[Path]:
    for index, step in enumerate(path):
        if step.call is REOPEN:
            continue
        choice = Choice.of(step)
        plainer = [choice.with_index(position, 0).call_after(step.history) for position in range(len(choice.indices))]
        for call in [step.call.with_kill(None), *(each.with_kill(step.call.killed_at) for each in plainer)]:
            yield [*path[:index], Transition(step.history, call), *path[index + 1 :]]


def _with_another_way(path: Path) -> Iterator[Path]:
    """Replace one or two calls by one that leaves the same statuses, or the last by any, as ``run_once`` by a claim."""
    for length in (2, 1):
        for start in range(len(path) - length + 1):
            history = path[start].history
            wanted = _statuses(path[start + length - 1])
            for step in _plain_steps(history):
                if _statuses(step) == wanted or start == len(path) - 1:
                    yield [*path[:start], step, *path[start + length :]]


def _plain_steps(history: History) -> Iterator[Transition]:
    for operation in QUEUE if isinstance(history.state, worker.State) else RECEIVER:
        yield from (Transition(history, call) for call in plain_calls(operation, history))


def _statuses(step: Transition) -> object:
    return [job.status for job in getattr(step.after, "jobs", ())], [len(table) for table in step.after]


PASSES: list[Pass] = [
    _without_a_job,
    _without_a_run_of_calls,
    _without_two_calls,
    _with_a_plainer_call,
    _with_another_way,
]
