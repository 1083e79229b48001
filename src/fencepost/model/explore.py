"""Every state of a model and every transition, breadth first: the first program that leads to a state is a shortest."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.model.base import Call, Model, Operation, Raised, steps

MAX_STATES, MAX_DEPTH = 50_000, 500
SCENES = "situations"  # the word by which reports count them
PLAIN = str, bool, Raised, type(None)


class Scenario(NamedTuple):
    """A transition: ``program`` leads from the empty state to ``before``, and ``call`` on to ``after``."""

    program: tuple[Call, ...]
    before: Any
    call: Call
    after: Any
    result: object

    @property
    def sort(self) -> tuple[str, object]:
        """The operation, and its sort of reply."""
        return self.call.function, self.result if isinstance(self.result, PLAIN) else type(self.result)

    @property
    def kind(self) -> tuple[object, ...]:
        """Scenes of one kind are of one sort, and lead from and to states of one shape."""
        return *self.sort, shape(self.before), shape(self.after)


class Broken(Exception):
    """The model itself breaks one of its invariants."""


class Endless(Exception):
    """The model has more states than anybody can visit."""


class StateSpace:
    """All that a search has found: the states, each with a shortest program that leads there, and how many transitions
    each operation has. With ``few``, it looks only at what may be asked in so many states: those that are nearest.
    """

    def __init__(self, model: Model, few: int | None = None) -> None:
        self.model = model
        self.states: list[tuple[Any, tuple[Call, ...]]] = [(model.empty, ())]
        self.transitions: Counter[str] = Counter()
        self.kinds: dict[tuple[object, ...], Scenario] = {}
        """The first scene of each kind, but not those that only wait: there, nothing can be cut."""
        self.others: dict[int, tuple[Call, ...]] = {0: ()}
        """By the number of a state, the shortest program that was found last: a real system may remember how it got
        there. If the model takes several states for one, it may lead to another one of these.
        """
        self.known = {model.key(model.empty): 0}  # the number of each state, by its key
        self.looked_at = 0  # so many of the states: what may be asked in the others is not known
        invariants, (most, deepest) = model.invariants.items(), model._most  # noqa: SLF001 - it is not for everybody
        for number, (before, program) in enumerate(self.states):  # the list grows meanwhile: it is the queue
            if number == few or self.transitions.total() >= most or len(program) > deepest:
                break
            self.looked_at, last = number + 1, None
            made = [(call, step) for call in model.actions(before) for step in steps(model, before, call)]
            for call, (after, reply) in made:
                for name, holds in invariants:
                    if not holds(before, call, after, reply):
                        raise Broken(f"{name}: not after {', '.join(map(str, (*program, call)))}")
                self.transitions[call.function] += 1
                if after is not before:
                    there = self._number(after, (*program, call))
                    if len(self.states[there][1]) == len(program) + 1:
                        self.others[there] = (*self.others[number], call)
                if call.function != "wait" and last != (last := (call.function, after, reply)):  # if not, it is known
                    self.kinds.setdefault((scene := Scenario(program, before, call, after, reply)).kind, scene)

    def _number(self, state: Any, program: tuple[Call, ...]) -> int:
        """The number of this state, to which the program leads."""
        if (number := self.known.setdefault(self.model.key(state), len(self.states))) == len(self.states):
            self.states.append((state, program))
            if number == MAX_STATES or len(program) > MAX_DEPTH:
                raise Endless(f"the model has too many states, such as {str(state)[:200]}")
        return number

    def scenes(self, number: int) -> Iterator[Scenario]:
        """Everything that may be asked in the state of this number."""
        return scenes_from(self.model, *self.states[number])

    def scenes_again(self, number: int) -> Iterator[Scenario]:
        """The same after another way there, and all calls that change nothing: a system may remember these."""
        (state, program), other = self.states[number], self.others[number]
        if way(self.model, self.model.empty, other, state) is None:
            other = program
        idle = [scene.call for scene in self.scenes(number) if scene.after == state and scene.call.function != "wait"]
        again = (*other, *dict.fromkeys(idle))
        return scenes_from(self.model, state, again) if again != program else iter(())


def scenes_from(model: Model, before: Any, program: tuple[Call, ...] = ()) -> Iterator[Scenario]:
    """Each call that may be made in this state, with the state afterwards and the reply; ``program`` leads there."""
    for call in model.actions(before):
        for after, reply in steps(model, before, call):
            yield Scenario(program, before, call, after, reply)


def changing(model: Model, choice: Callable[[Sequence[Any]], Any]) -> Iterator[Call]:
    """Calls that change something, chosen by lot, on and on: first which operation, and only in need that it waits."""
    state = model.empty
    while changes := [scene for scene in scenes_from(model, state) if scene.after != state]:
        name = choice(sorted({scene.call.function for scene in changes} - {"wait"}) or ["wait"])
        scene = choice([scene for scene in changes if scene.call.function == name])
        yield scene.call
        state = scene.after


def way(model: Model, start: Any, program: Sequence[Call], end: Any) -> list[Operation] | None:
    """The program with its replies, if it leads from one state to the other; None if it cannot."""
    if not program:
        return [] if start == end else None
    for after, reply in steps(model, start, program[0]):
        if (rest := way(model, after, program[1:], end)) is not None:
            return [Operation(program[0], reply), *rest]
    return None


@lru_cache(maxsize=1 << 11)
def shape(value: object) -> object:
    """The value with each number replaced by its sign."""
    if isinstance(value, tuple):
        return tuple(map(shape, value))
    if isinstance(value, int):
        return (value > 0) - (value < 0)
    return value
