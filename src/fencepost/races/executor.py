"""Runs one schedule at a time on a seeded database, observes what it has left, and restores the seed."""

import contextlib
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from functools import partial

from fencepost.base.host.signals import raise_if_terminated
from fencepost.base.text import listed
from fencepost.races.callbacks import Invariant, call_alone
from fencepost.races.observations import Observation, observe, serial_order
from fencepost.schedules.executions import Execution, HiddenWait, Inconclusive, Outcome
from fencepost.schedules.footprints import OPAQUE, Footprint, Space
from fencepost.schedules.hosts import Host
from fencepost.schedules.independence import Independence
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import learning
from fencepost.schedules.strategies import Chooser, serial
from fencepost.storage.database import Contents, Seed


class Executor:
    """The database holds the seed whenever a method returns. To continue after an exception, restore everything."""

    def __init__(
        self,
        seed: Seed,
        hosts: Sequence[Host],
        independence: Independence,
        *,
        invariant: Invariant | None = None,
        reset: Callable[[], object] | None = None,
        raise_if_refused: Callable[[], None] = lambda: None,
        after_execution: Callable[[], None] = lambda: None,
    ) -> None:
        self.actors = range(len(hosts))
        self.independence = independence
        self.latest = Observation(Execution(), {})
        """The observation of the last execution."""
        self.seed = seed
        self._hosts = hosts
        self._scheduler = Scheduler([seed.backend])
        self._invariant = invariant
        self._reset = reset
        self._raise_if_refused = raise_if_refused
        self._after_execution = after_execution

    def run(self, choose: Chooser, only: Collection[int] | None = None, *, checks: bool = True) -> Execution:
        """Run an execution for a search, which teaches the independence relation by itself."""
        raise_if_terminated()
        started = time.time()
        if self._reset is not None:
            outcome = self._call("reset", self._reset, changed={})
            if outcome.error is not None:
                raise outcome.error
        try:
            execution = self._execute(choose, only)
        except HiddenWait:
            self.restore_everything()
            raise
        finally:
            self._after_execution()
        self._raise_if_refused()
        changed = self._changed(self._written_tables(step.footprint for step in execution.steps))
        observation = observe(execution, self.seed.contents, changed, time.time())
        observation = replace(observation, started=started, drawn_ids=self.seed.drawn_ids())
        if checks and not execution.deadlocked:
            observation = self._checked(observation, changed)
        self.seed.restore(changed)
        self.latest = observation
        return execution

    def observe(self, choose: Chooser, only: Collection[int] | None = None, *, checks: bool = True) -> Observation:
        """Run an execution outside of a search."""
        run = learning(partial(self.run, only=only, checks=checks), self.independence)
        while True:
            with contextlib.suppress(HiddenWait):  # each one prepares the hosts for one more lock
                run(choose)
                return self.latest

    def observe_serially(self, order: Sequence[int], *, checks: bool = True) -> Observation:
        """Run just these actors, one after the other."""
        return self.observe(serial(order), only=order, checks=checks)

    def restore_everything(self) -> list[str]:
        """Compare all tables with the seed, and restore those that differ. Return those that had other rows."""
        changed = self._changed(self.seed.contents)
        self.seed.restore(changed)
        # The order alone proves nothing: a server may put restored rows into the gaps that deleted ones have left.
        return sorted(table for table, rows in changed.items() if Counter(rows) != Counter(self.seed.contents[table]))

    def require_no_unseen_writes(self) -> None:
        if tables := self.restore_everything():
            raise Inconclusive(
                f"{listed(tables)} changed through statements that Fencepost did not see: every connection must be one "
                "that it controls, and nothing may write after its actor has returned"
            )

    def _execute(self, choose: Chooser, only: Collection[int] | None) -> Execution:
        return self._scheduler.run(self._hosts, choose, only)

    def _checked(self, observation: Observation, changed: Contents) -> Observation:
        """Add what the user's code says about the rows that an execution has just left."""
        if self._invariant is None:
            return observation
        execution = observation.execution
        outcomes = [execution.outcomes[actor] for actor in self.actors]
        outcome = self._call("check", partial(self._invariant.call, outcomes), changed)
        complaint = self._invariant.complaint(outcome, is_serial=bool(serial_order(execution)))
        return replace(observation, broken_invariant=complaint)

    def _call(self, name: str, function: Callable[[], object], changed: Contents) -> Outcome:
        """Call a function of the user's that must not write, while the ``changed`` tables differ from the seed."""
        outcome, footprint = call_alone(function, len(self.actors), self.seed.backend)
        self._raise_if_refused()
        self.independence.learn([footprint])
        before = self.seed.contents | changed
        after = self._read(self._written_tables([footprint]))
        if written := sorted(table for table, rows in after.items() if rows != before[table]):
            raise Inconclusive(f"{name} writes to {listed(written)}: it may only read, since Fencepost resets the rows")
        return outcome

    def _written_tables(self, footprints: Iterable[Footprint]) -> Collection[str]:
        tables = self.seed.contents.keys()
        accesses = {access for footprint in footprints for access in footprint}
        names = {access.region.name for access in accesses if access.space is Space.DATA and access.writes}
        return tables if OPAQUE in accesses or not names <= tables else names

    def _changed(self, tables: Collection[str]) -> Contents:
        """Return those of the tables that differ from the seed, if only in the order of their rows."""
        return {table: rows for table, rows in self._read(tables).items() if rows != self.seed.contents[table]}

    def _read(self, tables: Collection[str]) -> Contents:
        return self.seed.read(tables) if tables else {}
