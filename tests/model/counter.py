"""A small model for the tests of this package."""

from collections.abc import Sequence

from fencepost.model.base import Call, Model, Step

ADD = Call("add", (1,))
TWICE = Call("twice")
READ = Call("read")


class Counter(Model):
    """A counter that can be incremented until it reaches 4."""

    empty = 0

    def actions(self, state: int) -> list[Call]:
        return [ADD, TWICE, READ] if state < 4 else [READ]

    def add(self, state: int, amount: int) -> Step:
        return state + amount, state + amount

    def twice(self, state: int) -> Step:
        """Increment the counter twice, with a commit each."""
        return state + 2, "done"

    def read(self, state: int) -> Step:
        return state, state

    def between(self, state: int, call: Call) -> Sequence[int]:
        return (state + 1,) if call == TWICE else ()


class Dice(Counter):
    """A counter whose ``add`` is nondeterministic."""

    def add(self, state: int, _amount: int) -> list[Step]:
        return [(state + 1, state + 1), (state + 2, state + 2)]
