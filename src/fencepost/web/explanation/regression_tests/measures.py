"""What the invariant of a regression test can refer to. The examiner evaluates it in the same way as the test."""

from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

from fencepost.findings.traces import EffectCall
from fencepost.races.callbacks import Invariant
from fencepost.schedules.executions import Schedule
from fencepost.schedules.strategies import replay
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.testbed import RequestRun, Testbed

ValueT = TypeVar("ValueT")


def read_after(
    testbed: Testbed, parts: Sequence[ActorPart], read: Callable[[], ValueT], schedule: Schedule = ()
) -> ValueT:
    """Like ``Testbed.run``, but return what a function reads before the rows are restored."""
    if not parts:
        return read()
    values = []
    with testbed.executor(parts, Invariant(lambda: values.append(read()))) as executor:
        executor.observe(replay(schedule))
    return values[-1]


def value_of(rows: Sequence[tuple[object, ...]]) -> object:
    values = [row[0] if len(row) == 1 else row for row in rows]
    return values[0] if len(values) == 1 else values


def count_effects(name: str, by_request: Iterable[Sequence[EffectCall]]) -> int:
    calls = [call for calls in by_request for call in calls if call.name == name]
    return len({call.idempotency_key or index for index, call in enumerate(calls)})


def has_uncommitted_writes(alone: RequestRun, steps: int) -> bool:
    """Return whether a crash after so many steps of a request rolls something back."""
    return any(each.effects.writes and each.began < steps <= each.committed for each in alone.statements)


def has_committed_all(alone: RequestRun, steps: int) -> bool:
    """Return whether a request has committed all of its writes within so many steps."""
    for statement in alone.statements:
        tables = statement.effects.written_tables - SESSION_TABLES
        if tables and statement.has_committed_writes and statement.committed >= steps:
            return False
    return True
