"""What one execution has left behind: the results of its actors, and its changes to the rows."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from fencepost.races.values import Leaf, leaves_of, raised_text
from fencepost.schedules.executions import Action, Execution, Outcome, ScheduledStep
from fencepost.storage.database import Contents, Row

RAISED = " raised"
"""The path of the one leaf of an actor that has raised an exception."""


class TableRow(NamedTuple):
    table: str
    values: Row


@dataclass(frozen=True)
class Observation:
    """The results are copied at once, since an actor may return an object that the next execution changes."""

    execution: Execution
    results: dict[int, tuple[Leaf, ...]]
    """By actor."""
    added: list[TableRow] = field(default_factory=list)
    removed: list[TableRow] = field(default_factory=list)
    """The rows of the seed that are gone. An updated row is both removed and added."""
    time: float = 0.0
    """When the execution ended, in seconds since the epoch."""
    started: float = 0.0
    """When it began, including the user's ``reset``, which may read the clock for the actors."""
    drawn_ids: frozenset[int] = frozenset()
    """See ``Seed.drawn_ids``."""
    broken_invariant: str | None = None
    """What the user's ``check`` did, if it failed: ``returned False``, for instance."""
    violations: Mapping[str, str] = field(default_factory=dict)
    """The same for each of the plugin's invariants, by its name."""

    @property
    def changed_tables(self) -> set[str]:
        return {row.table for row in self.added + self.removed}

    def error_of(self, actor: int) -> BaseException | None:
        return self.execution.outcomes[actor].error


def observe(execution: Execution, seed: Contents, changed: Contents, time: float) -> Observation:
    """Record an execution after which the ``changed`` tables have these rows."""
    results = {actor: _result_leaves(outcome) for actor, outcome in sorted(execution.outcomes.items())}
    added: list[TableRow] = []
    removed: list[TableRow] = []
    for table, rows in sorted(changed.items()):
        added += _surplus(table, rows, seed[table])
        removed += _surplus(table, seed[table], rows)
    return Observation(execution, results, added, removed, time)


def mirrored(observation: Observation) -> Observation:
    """Return what would have happened if the first two actors, which do the same, had swapped their turns."""

    def swapped(actor: int) -> int:
        return 1 - actor

    def swap_action(action: Action) -> Action:
        return replace(action, actor=swapped(action.actor))

    def swap_step(step: ScheduledStep) -> ScheduledStep:
        enabled = tuple(sorted(map(swapped, step.enabled)))
        resumed = list(map(swap_action, step.resumed))
        return replace(step, enabled=enabled, action=swap_action(step.action), resumed=resumed)

    execution = replace(
        observation.execution,
        steps=list(map(swap_step, observation.execution.steps)),
        outcomes={swapped(actor): outcome for actor, outcome in observation.execution.outcomes.items()},
    )
    results = {swapped(actor): leaves for actor, leaves in observation.results.items()}
    return replace(observation, execution=execution, results=dict(sorted(results.items())))


def serial_order(execution: Execution) -> tuple[int, ...]:
    """Return the order of the actors if each has finished before the next one began, and otherwise nothing."""
    actors = [action.actor for action in execution.actions]
    order = tuple(dict.fromkeys(actors))
    return order if actors == sorted(actors, key=order.index) else ()


def _result_leaves(outcome: Outcome) -> tuple[Leaf, ...]:
    if outcome.error is not None:
        return (Leaf(RAISED, raised_text(outcome.error)),)
    return leaves_of(outcome.value)


def _surplus(table: str, rows: list[Row], others: list[Row]) -> Iterator[TableRow]:
    for row in (Counter(rows) - Counter(others)).elements():
        yield TableRow(table, row)
