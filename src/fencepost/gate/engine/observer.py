"""Reads the state of the storage, and works out what the model allows it to be."""

from collections.abc import Callable, Collection, Hashable, Sequence
from contextlib import closing
from typing import Any

from fencepost.drivers.files.patch import ignoring_files
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.call_log import CallLog
from fencepost.gate.engine.clients import Clients
from fencepost.gate.engine.invoker import Invoker
from fencepost.gate.engine.normalization import normalize
from fencepost.gate.engine.probes import AdaptiveProbes, ProbedModel, Probes
from fencepost.gate.engine.reuse import HandleReuse
from fencepost.gate.target.target import Target
from fencepost.model.base import Ticket
from fencepost.model.history import Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.model.queries import steps
from fencepost.storage.guard.rules import guard
from fencepost.storage.sqlite.files import fingerprint

PROBING_CLIENT = -1
"""The client that makes the probes while handles are reused. No trial uses it, and it needs no thread of its own."""
OBSERVE_LABEL = "observe()"
"""How a report names a call of ``observe`` that hangs."""


class Observer:
    """Makes *observations*: what the target's ``observe`` returns, or else the results of the model's probes."""

    def __init__(
        self,
        target: Target,
        address: Callable[[], str],
        clients: Clients,
        invoker: Invoker,
        reuse: HandleReuse,
        activity: ActivityMonitor,
        call_log: CallLog,
    ) -> None:
        self.last_probes: list[Operation] = []
        """The probes of the last observation, with their traces. Empty if it needed none, or came from the cache."""
        self._target = target
        self._address = address
        self._clients = clients
        self._invoker = invoker
        self._reuse = reuse
        self._activity = activity
        self._call_log = call_log
        self._cache: dict[Hashable, object] = {}
        self._allowed: dict[tuple[object, Probes], Sequence[Any]] = {}

    def probes_for(self, states: Collection[Any]) -> Probes:
        """Return the probes that can be made now, with the objects that calls have returned, in any of these states."""
        return probes_of(self._target, states, held=self._call_log.tickets)

    def observe_final(self, probes: Probes | None = None) -> Any:
        """Observe through a handle that the trial did not use. Probes may write, so this ends the trial."""
        if self._reuse.is_active:
            return self.observe_now(probes)
        self._clients.close()
        self._clients.restarts.note_call()
        if not self._target.observer:
            return self.observe_now(probes)
        if self._target.recovered_parts:
            self._clients.restart()
        with closing(self._clients):  # ``observe`` may have needed an event loop
            return self.observe_now(probes)

    def observe_now(self, probes: Probes | None = None, *, may_recall: bool = False) -> Any:
        """Observe without closing any handle. By default, the probes are those that take no ticket.

        With ``may_recall``, an earlier observation of the same bytes will do even on a new handle.
        """
        probes = probes or probes_of(self._target)
        self.last_probes = []
        key = self._cache_key(probes, may_recall=may_recall)
        if key is None:
            return self._observe(probes)
        if key not in self._cache:
            self._cache[key] = self._observe(probes)
        return self._cache[key]

    def allowed_in(self, state: object, probes: Probes | None = None) -> Sequence[Any]:
        """Return the observations that are correct in a state of the model. ``AdaptiveProbes`` have too many."""
        return allowed_observations(self._target, state, probes)

    def fits(self, observation: Any, states: Collection[Any], probes: Probes) -> bool:
        """Return whether an observation is correct in one of these states."""
        if isinstance(probes, AdaptiveProbes):
            return bool(final_states(self._target.model, in_sequence(observation), states))
        for state in states:
            if (state, probes) not in self._allowed:
                self._allowed[state, probes] = self.allowed_in(state, probes)
        return any(observation in self._allowed[state, probes] for state in states)

    def _cache_key(self, probes: Probes, *, may_recall: bool) -> Hashable | None:
        """Return a key under which the observation can be cached, or None. Many trials end with the same bytes."""
        has_direct_state = self._target.direct_state is not None
        if not (has_direct_state or self._reuse.is_active or may_recall):
            return None  # a trial on new handles is the thorough one, so it really runs the code under test
        with ignoring_files():
            content = fingerprint(self._address())
        if content is None:
            return None
        if has_direct_state:
            return content
        now = self._target.instruments.clock.now()  # a lease may have expired
        return content, now, probes, repr(normalize(self._call_log.tickets))

    def _observe(self, probes: Probes) -> object:
        target = self._target
        if self._reuse.is_active and target.direct_state:
            return self._clients.reader(target.direct_state).read()
        if target.observer:
            are_reused = self._clients.handles.are_reused
            running = self._activity.running(OBSERVE_LABEL, on_reused_handle=are_reused)
            with (
                running,
                guard.allowing_unseen_drivers(),
                target.instruments.clock.skipping_sleeps(0, is_operation=False),
            ):
                observation = self._clients.loops.resolve(target.observer(self._address()))
                return normalize(observation) if target.is_inferred else observation
        client = PROBING_CLIENT if self._reuse.is_active else 0
        self.last_probes = probes.make(self._invoker, self._call_log, client)
        return probes.observation(self.last_probes)


def probes_of(target: Target, states: Collection[Any] = (), held: Collection[Ticket] = ()) -> Probes:
    """Return the probes for these states and tickets. There are none if the check file defines ``observe``."""
    model = target.model
    if target.observer:
        return Probes()
    if isinstance(model, ProbedModel):
        return model.probes_for(states or [model.empty], held)
    if inquiry := target.conventions.inquiry(states):
        return AdaptiveProbes(inquiry=inquiry)
    return Probes(tuple(model.probes))


def allowed_observations(target: Target, state: object, probes: Probes | None = None) -> Sequence[Any]:
    """Return the observations that are correct if the target's model is in this state."""
    model = target.model
    if isinstance(model, ProbedModel):
        return [model.observation(state, probes or probes_of(target))]
    if target.observer:
        return [model.view(state)]
    # A probe may have several correct results, each of which leads to a state of its own.
    branches: list[tuple[object, tuple[object, ...]]] = [(state, ())]
    for probe in model.probes:
        branches = [
            (after, (*results, result)) for before, results in branches for after, result in steps(model, before, probe)
        ]
    return [results for _, results in branches]
