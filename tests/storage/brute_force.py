"""Compares the outcomes that a reduced search finds with those of all schedules, on any backend."""

from contextlib import ExitStack, closing, contextmanager
from typing import NamedTuple

from fencepost.schedules.independence import Independence
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import Search
from fencepost.schedules.strategies import replay
from fencepost.schedules.threads import ThreadHost


class Exploration(NamedTuple):
    outcomes: set
    """Each has the result of every actor, the final state, and whether there was a deadlock."""
    schedules: int

    @property
    def results(self):
        return {results for results, _state, _deadlocked in self.outcomes}

    @property
    def states(self):
        return {state for _results, state, _deadlocked in self.outcomes}

    @property
    def can_deadlock(self):
        return any(deadlocked for _results, _state, deadlocked in self.outcomes)


class BrokenIndependence(Independence):
    """Overlooks the accesses for which ``is_overlooked`` is true."""

    def __init__(self, is_overlooked):
        super().__init__()
        self._is_overlooked = is_overlooked

    def are_dependent(self, one, other):
        return super().are_dependent(self._visible(one), self._visible(other))

    def _visible(self, footprint):
        return frozenset(access for access in footprint if not self._is_overlooked(access))


class Subject:
    """A storage with its backends. ``reset`` runs before each execution, and ``observe`` returns the state after it."""

    def __init__(self, backends):
        self.backends = backends

    def reset(self):
        raise NotImplementedError

    def observe(self):
        raise NotImplementedError

    def explore(self, *functions, independence=None, host=None):
        """Explore the schedules as the product does. The actors are threads, unless ``host`` is given."""
        with self._running(functions, host) as run:
            search = Search(run, independence or Independence(), budget=10_000)
            exploration = self._collect(search)
        assert search.coverage.complete
        return exploration

    def explore_in_both_orders(self, *functions, host=None):
        """Yield the outcomes with the actors as given, and reversed. The results stay in the order of the functions."""
        yield self.explore(*functions, host=host).outcomes
        yield mirrored(self.explore(*reversed(functions), host=host).outcomes)

    def brute_force(self, *functions, host=None):
        with self._running(functions, host) as run:
            return self._collect(every_schedule(run))

    @contextmanager
    def _running(self, functions, host):
        with ExitStack() as stack:
            if host is None:
                hosts = [stack.enter_context(closing(ThreadHost(function))) for function in functions]
            else:
                hosts = [host(function) for function in functions]

            def run(choose):
                self.reset()
                return Scheduler(self.backends).run(hosts, choose)

            yield run

    def _collect(self, executions):
        outcomes = [(_results(execution), self.observe(), bool(execution.deadlocked)) for execution in executions]
        return Exploration(set(outcomes), len(outcomes))


def mirrored(outcomes):
    """Reverse the results of the actors, with which each outcome begins."""
    return {(results[::-1], *rest) for results, *rest in outcomes}


def _results(execution):
    return tuple(repr(outcome.error) if outcome.error else outcome.value for outcome in execution.outcomes.values())


def every_schedule(run):
    """Enumerate the schedules in the plainest way, as a reference."""
    prefixes = [()]
    while prefixes:
        prefix = prefixes.pop()
        execution = run(replay(prefix))
        yield execution
        for index in range(len(prefix), len(execution.steps)):
            step = execution.steps[index]
            prefixes += [(*execution.schedule[:index], actor) for actor in step.enabled if actor != step.actor]
