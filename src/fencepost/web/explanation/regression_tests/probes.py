"""The values that a regression test can check: the result of a query, a count of effects, or what a crash has left.

The examiner evaluates them with the same functions as the test, to find one that tells a harmful run from correct ones.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations

from fencepost.findings.traces import EffectCall
from fencepost.races.callbacks import Invariant
from fencepost.schedules.executions import Schedule
from fencepost.schedules.strategies import replay
from fencepost.storage.postgres.connection import QueryFailed, literal
from fencepost.web.data.recordings import SESSION_TABLES, TableRows
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import Change, ChangeType
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.names import is_statistic
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.triage.harm import Harm

# ruff: noqa: S608 - the server quotes all names

_MASK = re.compile(r"<[^<>]+>")
_JSON_STEP = re.compile(r"[^.\[\]]+")


@dataclass(frozen=True)
class Probe:
    """A query of the copy whose result a regression test compares."""

    name: str
    """The name of its variable in the test."""
    sql: str
    is_aggregate: bool = False
    is_volatile: bool = False
    """Whether it only counts that the result has changed, since the new value is random."""


@dataclass(frozen=True)
class RunPlan:
    """Requests that follow a schedule, or else run one after the other."""

    parts: Sequence[ActorPart]
    schedule: Schedule = ()


def find_probe(copy: Copy, harm: Harm, run: RequestRun, harmful: RunPlan, correct: Sequence[RunPlan]) -> Probe | None:
    """Return a probe that is not random, and has another value after the harmful plan than after each correct one."""
    before = dict(_readable(copy, _Candidates(copy, run).for_harm(harm)))

    def read() -> dict[Probe, object]:
        values = {probe: value_of(copy.query(probe.sql)) for probe in before}
        return {probe: value != before[probe] if probe.is_volatile else value for probe, value in values.items()}

    actual, *allowed = _read_after_each(copy, run.testbed, [harmful, *correct], read)
    again = read_after(run.testbed, correct[-1].parts, read)
    stable = [probe for probe in before if allowed[-1][probe] == again[probe]]

    def tells_apart(*probes: Probe) -> bool:
        return all(any(values[probe] != actual[probe] for probe in probes) for values in allowed)

    for probe in stable:
        if tells_apart(probe):
            return probe
    for one, other in combinations([probe for probe in stable if probe.is_aggregate], 2):
        if tells_apart(one, other):
            return Probe(f"{one.name}_and_{other.name}", f"SELECT ({one.sql}), ({other.sql})")
    return None


def _read_after_each[ValueT](
    copy: Copy, testbed: Testbed, plans: Sequence[RunPlan], read: Callable[[], ValueT]
) -> list[ValueT]:
    """Like ``read_after``, but load the rows of a plan that has run before. That is much cheaper than a replay."""
    outcomes = [_rows_after(testbed, plan) for plan in plans]
    values = []
    try:
        for rows in outcomes:
            copy.load(rows)
            values.append(read())
    finally:
        copy.load(testbed.rows)
        testbed.seed.restore(testbed.seed.contents)
    return values


def _rows_after(testbed: Testbed, plan: RunPlan) -> dict[str, TableRows]:
    tables = dict(testbed.rows)
    if not plan.parts:
        return tables
    seed = testbed.seed
    observation = testbed.run(*plan.parts, schedule=plan.schedule).observation
    for name in observation.changed_tables:
        rows = Counter(seed.contents[name])
        rows.subtract(row.values for row in observation.removed if row.table == name)
        rows.update(row.values for row in observation.added if row.table == name)
        tables[name] = TableRows(seed.catalog.tables[name].stored_columns, list(rows.elements()))
    return tables


def _readable(copy: Copy, probes: Sequence[Probe]) -> Iterator[tuple[Probe, object]]:
    for probe in probes:
        try:
            yield probe, value_of(copy.query(probe.sql))
        except QueryFailed:  # not every type can be added up, or sorted
            continue


class _Candidates:
    """Derives probes from the changes of a harmful run."""

    def __init__(self, copy: Copy, run: RequestRun) -> None:
        self._copy = copy
        self._run = run

    def for_harm(self, harm: Harm) -> list[Probe]:
        """Return the probes that may show a harm, the most telling first."""
        changes = harm.extra + harm.missing + self._run.changes
        statistics = {change.cell for change in changes if is_statistic(change)}

        def rank(change: Change) -> tuple[object, ...]:
            is_secondary = change.cell in statistics or change.is_timestamp
            return is_secondary, change.table != harm.subject, not change.is_numeric, change

        probes = [probe for change in sorted(changes, key=rank) for probe in self._for_change(change)]
        probes += self._for_new_rows(harm.subject)
        return sorted(dict.fromkeys(probes), key=lambda probe: probe.is_volatile)

    def _for_change(self, change: Change) -> Iterator[Probe]:
        table = self._quoted(change.table)
        if change.verb is not ChangeType.UPDATE:
            noun = change.table.rpartition("_")[2]  # without the name of a Django app
            yield Probe(f"{noun}_count", f"SELECT count(*) FROM {table}", is_aggregate=True)
            return
        name, cell = self._cell(change.column)
        if change.is_timestamp or change.is_date:
            yield Probe(f"{name}_count", f"SELECT count({cell}) FROM {table}", is_aggregate=True)
        if change.is_timestamp:
            return
        if change.is_numeric:
            yield Probe(name, f"SELECT sum({cell}) FROM {table}", is_aggregate=True)
        values = f"SELECT {cell} FROM {table} ORDER BY 1"
        if not _MASK.search(change.after):
            yield Probe(name, values)
        yield Probe(f"{name}_has_changed", values, is_volatile=True)

    def _for_new_rows(self, table: str) -> Iterator[Probe]:
        """Leave out generated ids and times, which may differ between two schedules without any harm."""
        cells = [cell for row in self._run.state.added if row.table == table for cell in row.cells]
        masked = {path for path, text in cells if _MASK.search(text)}
        for path in dict.fromkeys(path for path, _ in cells if path not in masked):
            name, cell = self._cell(path)
            yield Probe(name, f"SELECT {cell} FROM {self._quoted(table)} ORDER BY 1")

    def _cell(self, path: str) -> tuple[str, str]:
        """Return a name and an expression for a column, or for a part of the JSON in one."""
        column, *steps = _JSON_STEP.findall(path)
        if not steps:
            return column, self._quoted(column)
        return steps[-1], f"{self._quoted(column)}::jsonb #>> '{{{','.join(steps)}}}'"

    def _quoted(self, name: str) -> str:
        """Return a name as SQL. Only the server knows which names need quotes."""
        ((quoted,),) = self._copy.query(f"SELECT quote_ident({literal(name)})")
        return str(quoted)


def read_after[ValueT](testbed: Testbed, parts: Sequence[ActorPart], read: Callable[[], ValueT]) -> ValueT:
    """Like ``Testbed.run``, but return what a function reads before the rows are restored."""
    if not parts:
        return read()
    values = []
    with testbed.executor(parts, Invariant(lambda: values.append(read()))) as executor:
        executor.observe(replay(()))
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
