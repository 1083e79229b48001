"""Explores programs on PostgreSQL by brute force and with the reduction, to see whether an outcome is lost.

The reduction runs for both orders of the actors, since that decides which execution it begins with.

For a longer campaign than the tests run::

    python -m tests.storage.sql.comparison FIRST_SEED COUNT
"""

import contextlib
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import psycopg

import fencepost
from fencepost.races.current import current_database
from fencepost.schedules.executions import Execution
from fencepost.schedules.footprints import Footprint, Space
from fencepost.schedules.independence import Independence
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import Search
from fencepost.schedules.strategies import Chooser
from fencepost.schedules.threads import ThreadHost
from fencepost.storage.database import Seed
from tests.storage.brute_force import mirrored
from tests.storage.sql.programs import SCHEMA, Program, random_programs

BUDGET = 10_000


class BrokenIndependence(Independence):
    """A relation that overlooks all conflicts in one space."""

    def __init__(self, overlooked: Space) -> None:
        super().__init__()
        self._overlooked = overlooked

    def are_dependent(self, one: Footprint, other: Footprint) -> bool:
        return super().are_dependent(self._visible(one), self._visible(other))

    def _visible(self, footprint: Footprint) -> Footprint:
        return frozenset(access for access in footprint if access.space is not self._overlooked)


@dataclass
class Exploration:
    outcomes: set[tuple[tuple[object, ...], object]]
    """Each is what all statements have returned, and the final rows."""
    schedules: int


@dataclass
class Laboratory:
    seed: Seed
    connections: list[psycopg.Connection[Any]]

    def explore(self, programs: Sequence[Program], independence: Independence) -> Exploration:
        exploration = Exploration(set(), 0)
        with contextlib.ExitStack() as stack:
            hosts = [
                ThreadHost(partial(program.run, db)) for program, db in zip(programs, self.connections, strict=False)
            ]
            for host in hosts:
                stack.callback(host.close)
            search = Search(partial(self._run, hosts), independence, budget=BUDGET)
            for execution in search:
                exploration.outcomes.add(self._take_outcome(execution))
                exploration.schedules += 1
        if not search.coverage.complete:
            raise RuntimeError(f"the budget is too small for {programs}")
        return exploration

    def explore_in_both_orders(self, programs: Sequence[Program]) -> Iterator[Exploration]:
        """Reduce with the actors as given, and reversed. The results stay in the order of the programs."""
        yield self.explore(programs, Independence())
        found = self.explore(programs[::-1], Independence())
        yield Exploration(mirrored(found.outcomes), found.schedules)

    def _run(self, hosts: list[ThreadHost], choose: Chooser) -> Execution:
        return Scheduler([self.seed.backend]).run(hosts, choose)

    def _take_outcome(self, execution: Execution) -> tuple[tuple[object, ...], object]:
        """Read the rows without their generated ids and their times, and restore them."""
        contents = self.seed.read(self.seed.contents)
        self.seed.restore([key for key, rows in contents.items() if rows != self.seed.contents[key]])
        for outcome in execution.outcomes.values():
            if outcome.error:
                raise outcome.error
        rows: Counter[object] = Counter()
        for key, table in self.seed.catalog.tables.items():
            for row in contents[key]:
                cells = zip(table.columns, row, strict=True)
                rows[key, *(value for column, value in cells if not (column.sequence or column.holds_times))] += 1
        return tuple(outcome.value for outcome in execution.outcomes.values()), frozenset(rows.items())


@contextlib.contextmanager
def laboratory() -> Iterator[Laboratory]:
    with fencepost.postgres() as url, contextlib.ExitStack() as stack:
        connect = partial(psycopg.connect, url, autocommit=True, prepare_threshold=None)
        connections = [stack.enter_context(connect()) for _ in range(3)]
        connections[0].execute(SCHEMA)
        with current_database().seed() as seed:
            yield Laboratory(seed, connections)


def compare(lab: Laboratory, programs_of: Callable[[int], Sequence[Any]], seeds: range) -> int:
    """Print the totals, and return for how many seeds the outcomes differ."""
    totals: Counter[str] = Counter()
    for seed in seeds:
        programs = programs_of(seed)
        expected = lab.explore(programs, Independence(reduces=False))
        explorations = list(lab.explore_in_both_orders(programs))
        found = next((each for each in explorations if each.outcomes != expected.outcomes), explorations[0])
        totals["programs"] += 1
        totals["with several outcomes"] += len(expected.outcomes) > 1
        totals["schedules by brute force"] += expected.schedules
        totals["reduced schedules"] += found.schedules
        totals["with different outcomes"] += found.outcomes != expected.outcomes
        if found.outcomes != expected.outcomes:
            print(f"seed {seed}: {len(expected.outcomes - found.outcomes)} outcomes are lost", *programs, sep="\n")
    print(", ".join(f"{number} {name}" for name, number in totals.items()))
    return totals["with different outcomes"]


def main(first_seed: int, count: int) -> int:
    with laboratory() as lab:
        return compare(lab, random_programs, range(first_seed, first_seed + count))


if __name__ == "__main__":
    sys.exit(bool(main(*map(int, sys.argv[1:]))))
