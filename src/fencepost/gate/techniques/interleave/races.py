"""Chooses the calls that race with the call of a scenario. The model tells which of them are likely to matter."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import permutations
from random import Random
from typing import NamedTuple

from fencepost.gate.building_blocks.rivals import FIRST_RIVAL_TICKET, MAX_RIVALS, draw_rivals
from fencepost.gate.explored import Workload, digest_of
from fencepost.model.base import WAIT, Call, Model, Ticket
from fencepost.model.comparison import same_result
from fencepost.model.explore import Scenario
from fencepost.model.queries import allowed_calls, allowed_in_any_order, steps

MAX_CANDIDATES = 16  # of each operation; an inferred model makes real calls to tell what a candidate does
MAX_CONFLICTS = 2  # the rivals of each operation that do not commute with the call, each in a different way
SEQUENCE_DRAWS = 24
MAX_EXPIRIES = 4

Calls = tuple[Call, ...]


def digest(scenario: Scenario) -> str:
    return digest_of(scenario.prefix, scenario.call)


@dataclass(frozen=True)
class Race:
    """The call of a scenario, and the calls of one or two other actors. At most one actor makes several calls."""

    scenario: Scenario
    rivals: tuple[Calls, ...]
    is_pause: bool = False
    """Whether the only rival is a wait that stands for a short pause of the call; see ``pauses``."""
    rival_opens: bool = False
    """Whether the only rival opens its handle within the race; see ``second_open``."""
    keeps_handles: bool = False
    """Whether each trial makes the calls of the prefix, so that the actors have the handles that made them."""

    @property
    def actors(self) -> tuple[Calls, ...]:
        return ((self.scenario.call,), *self.rivals)

    @property
    def workload(self) -> Workload:
        names = [tuple(call.function for call in calls) for calls in self.actors]
        if self.rival_opens:
            names[-1] = ("open", *names[-1])
        return tuple(sorted(names))

    @property
    def lets_time_pass(self) -> bool:
        return any(call.function == WAIT for calls in self.rivals for call in calls)

    @property
    def wait(self) -> Call:
        """The wait of a race that lets time pass."""
        return self.rivals[0][0]

    def is_fair(self, model: Model) -> bool:
        """Return whether the model defines the outcomes of this race, so that any other outcome is a bug."""
        if not allowed_in_any_order(model.large, self.scenario.before, self.actors):
            return False
        return self.is_pause or not self.lets_time_pass or _loses_by_waiting(model, self.scenario, self.rivals[0])

    def sequential_orders(self) -> Iterator[Calls]:
        """Yield each order of all calls in which those of each actor keep theirs."""
        turns = [actor for actor, calls in enumerate(self.actors) for _ in calls]
        for order in sorted(set(permutations(turns))):
            remaining = [iter(calls) for calls in self.actors]
            yield tuple(next(remaining[actor]) for actor in order)

    def with_fewer_calls(self) -> Iterator[Race]:
        """Yield each race that lacks one of the rivals, and still has one."""
        for actor, calls in enumerate(self.rivals):
            for index in range(len(calls)):
                rivals = list(self.rivals)
                rivals[actor] = calls[:index] + calls[index + 1 :]
                if any(rivals):
                    yield replace(self, rivals=tuple(filter(None, rivals)))


class _Transition(NamedTuple):
    """What the last of some calls does."""

    before: object
    after: object
    result: object

    @property
    def writes(self) -> bool:
        return bool(self.after != self.before)


def _last_transition(model: Model, state: object, calls: Sequence[Call]) -> _Transition | None:
    """Follow the first outcome of each call. Return None if one of them has none, for lack of a ticket."""
    transition = None
    for call in calls:
        outcomes = steps(model, state, call)
        if not outcomes:
            return None
        transition = _Transition(state, *outcomes[0])
        state = transition.after
    return transition


@dataclass(frozen=True)
class _Rival:
    """A call, and how it interacts with the call of the scenario."""

    call: Call
    both_write: bool
    """Whether each of the two calls writes in at least one of their two orders."""
    sees_the_call: bool
    """Whether its result depends on the call of the scenario."""
    commutes: bool
    pattern: Hashable
    """Rivals with the same pattern probably take the same paths through the code."""


class Races:
    """The races of one scenario. Each list is built on demand, the most promising race first."""

    def __init__(self, model: Model, scenario: Scenario, random: Random, *, has_effects: bool = False) -> None:
        self.scenario = scenario
        self._has_effects = has_effects
        self._model = model
        self._random = random

    def pairs(self) -> list[Race]:
        """Return all pairs: those of two writers, and then the others."""
        return [self._race([rival.call]) for rival in sorted(self._rivals, key=lambda rival: not rival.both_write)]

    def conflicts(self) -> list[Race]:
        """Return the pairs whose calls do not commute in the model."""
        return [self._race([rival.call]) for rival in self._rivals if not rival.commutes]

    def first_pairs(self, *, both_write: bool) -> list[Race]:
        """Return the best pair with each operation, if it is of this sort."""
        best: dict[str, _Rival] = {}
        for rival in self._rivals:
            best.setdefault(rival.call.function, rival)
        return [self._race([rival.call]) for rival in best.values() if rival.both_write == both_write]

    def sequences(self) -> list[Race]:
        """Return races with an actor that makes several calls, which can change a row back, or defeat a retry."""
        own = self._conflicting_writers(self.scenario.call.function)
        repetitions = [(call, call) for call in own[:1]]
        drawn = [tuple(draw_rivals(self._random, self._model, self.scenario)) for _ in range(SEQUENCE_DRAWS)]
        drawn.sort(key=lambda calls: not self._changes_outcome(calls))
        races = [self._race(calls) for calls in dict.fromkeys(repetitions + drawn) if len(calls) > 1]
        return [race for race in races if self._is_possible(race)]

    def early_returns(self) -> list[Race]:
        """Return races with an actor that repeats the call, and then relies on its effect.

        The repetition may find nothing left to do, and return while the work of the first call is not visible yet.
        """
        call = self.scenario.call
        observers = [rival.call for rival in self._rivals if rival.sees_the_call]
        races = [self._race([call, observer]) for observer in observers if observer.function != call.function]
        return [race for race in races if self._is_possible(race)]

    def expiries(self) -> list[Race]:
        """Return races in which something that the call relies on expires, and another actor takes it over."""
        races = []
        for wait in allowed_calls(self._model, self.scenario.before).get(WAIT, ()):
            races.append(self._race([wait]))
            for takeover in self._writers_after([wait]):
                race = self._race([wait, takeover])
                if self._is_possible(race):
                    (calls,) = race.rivals
                    races += [self._race([*calls, use]) for use in self._writers_after(calls)]
                    races.append(race)
        races.sort(key=lambda race: -len(race.rivals[0]))  # a longer one has the schedules of its beginning, too
        return [race for race in races if self._is_possible(race)][:MAX_EXPIRIES]

    def pauses(self) -> list[Race]:
        """Return races in which something expires in the middle of the call, and no other client is active."""
        waits = allowed_calls(self._model, self.scenario.before).get(WAIT, ())
        races = [Race(self.scenario, ((wait,),), is_pause=True) for wait in waits]
        return [race for race in races if self._is_possible(race)]

    def triples(self) -> list[Race]:
        """Return races of three writers, starting with three calls of the scenario's operation."""
        own = self._conflicting_writers(self.scenario.call.function)
        others = [rival.call for rival in self._rivals if rival.both_write and rival.call not in own]
        races = [self._race([own[0]], [own[-1]])] if own else []
        races += [self._race([other], [self._random.choice(own + others)]) for other in others]
        return [race for race in races if self._is_possible(race)]

    # Single rivals

    @cached_property
    def _rivals(self) -> list[_Rival]:
        """At least one rival of each operation that may race with the call. Those of its own operation come first."""
        operations = [name for name in self._model.operations if name != WAIT]
        operations.sort(key=lambda name: name != self.scenario.call.function)
        rivals = [rival for operation in operations for rival in self._best_rivals(operation)]
        return sorted(rivals, key=lambda rival: rival.commutes)

    def _best_rivals(self, operation: str) -> list[_Rival]:
        by_pattern: dict[Hashable, _Rival] = {}
        for call in self._candidates(operation):
            if rival := self._classify(call):
                by_pattern.setdefault(rival.pattern, rival)
        ranked = sorted(by_pattern.values(), key=lambda rival: (rival.commutes, not rival.both_write))
        conflicts = [rival for rival in ranked if not rival.commutes]
        return conflicts[:MAX_CONFLICTS] or ranked[:1]

    def _candidates(self, operation: str) -> list[Call]:
        """Return some calls that are allowed before or after the call of the scenario. That call itself comes last."""
        scenario = self.scenario
        calls = self._sample(operation, scenario.before, scenario.after)
        if operation == scenario.call.function:
            calls = [*(call for call in calls if call != scenario.call), scenario.call]
        return calls

    def _sample(self, operation: str, *states: object) -> list[Call]:
        calls = [call for state in states for call in allowed_calls(self._model.large, state).get(operation, ())]
        return list(dict.fromkeys(self._random.sample(calls, min(len(calls), MAX_CANDIDATES))))

    def _classify(self, candidate: Call) -> _Rival | None:
        """Compare the two sequential orders. Return None if the two calls must not run concurrently."""
        scenario = self.scenario
        race = self._race([candidate])
        if not self._is_possible(race):
            return None
        ((rival,),) = race.rivals
        rival_first = _last_transition(self._model, scenario.before, [rival])
        rival_second = _last_transition(self._model, scenario.after, [rival])
        call_second = _last_transition(self._model, scenario.before, [rival, scenario.call])
        if rival_first is None or rival_second is None or call_second is None:
            return None
        keeps_its_result = same_result(rival_first.result, rival_second.result)
        keeps_the_other = same_result(call_second.result, scenario.result)
        keeps_the_state = rival_second.after == call_second.after
        writes = (rival_first.writes, rival_second.writes, call_second.writes)
        # If only the first of two calls has work to do, both may make its effect, which the model does not know.
        keeps_the_effects = not self._has_effects or rival_first.writes == rival_second.writes
        return _Rival(
            rival,
            both_write=(rival_first.writes or rival_second.writes) and (scenario.changes_state or call_second.writes),
            sees_the_call=not keeps_its_result,
            commutes=keeps_its_result and keeps_the_other and keeps_the_state and keeps_the_effects,
            pattern=(keeps_its_result, keeps_the_other, writes, candidate == scenario.call),
        )

    def _conflicting_writers(self, operation: str) -> list[Call]:
        return [rival.call for rival in self._rivals if rival.both_write and rival.call.function == operation]

    # Sequences

    def _changes_outcome(self, calls: Sequence[Call]) -> bool:
        """Return whether it matters if these calls come before or after the call of the scenario."""
        scenario = self.scenario
        call_last = _last_transition(self._model, scenario.before, [*calls, scenario.call])
        call_first = _last_transition(self._model, scenario.after, calls)
        if call_last is None or call_first is None:
            return False
        return call_last.after != call_first.after or not same_result(call_last.result, scenario.result)

    def _writers_after(self, calls: Sequence[Call]) -> list[Call]:
        """Return some calls that change the state after these."""
        transition = _last_transition(self._model, self.scenario.before, calls)
        if transition is None:
            return []
        operations = [name for name in self._model.operations if name != WAIT]
        candidates = [call for operation in operations for call in self._sample(operation, transition.after)]
        transitions = {call: _last_transition(self._model, transition.after, [call]) for call in candidates}
        return [call for call, transition in transitions.items() if transition and transition.writes]

    # Building a race

    def _race(self, *rivals: Sequence[Call]) -> Race:
        """Return the race with these other actors, whose calls get tickets that no other call has."""
        return Race(self.scenario, tuple(with_own_tickets(calls, actor) for actor, calls in enumerate(rivals)))

    def _is_possible(self, race: Race) -> bool:
        """An actor cannot use what another one returns, since it may not have returned yet."""
        foreign = self.scenario.call.ticket
        arguments = [argument for calls in race.rivals for call in calls for argument in call.arguments]
        if any(isinstance(argument, Ticket) and argument == foreign for argument in arguments):
            return False
        return race.is_fair(self._model)


def with_own_tickets(calls: Sequence[Call], actor: int) -> Calls:
    first = FIRST_RIVAL_TICKET + actor * MAX_RIVALS
    return tuple(
        call if call.ticket is None else call._replace(ticket=Ticket(first + index)) for index, call in enumerate(calls)
    )


def _loses_by_waiting(model: Model, scenario: Scenario, rivals: Calls) -> bool:
    """Return whether the call is refused after these rivals, but only because their first one lets time pass.

    Only then is any use of the old time a bug. A call that merely starts a lease with the old time gets a shorter
    lease. No sequential order explains that, but no code can prevent it.
    """
    late = _last_transition(model, scenario.before, [*rivals, scenario.call])
    if late is None or late.writes:
        return False
    timely = _last_transition(model, scenario.before, [*rivals[1:2], scenario.call])
    if timely is None or not same_result(timely.result, scenario.result):
        return False
    return timely.writes or not same_result(late.result, scenario.result)
