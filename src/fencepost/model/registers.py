"""The built-in models of ``fencepost judge``: a register and a key-value store, as in Jepsen's tests."""

from collections.abc import Mapping

from fencepost.model.base import Call, Model, Raised, Step

FAILED = Raised("failed")
"""The result of a call that a recorded history marks as having had no effect."""


class Register(Model):
    """A single value. ``read`` returns the value; ``write`` and ``cas`` echo their arguments, as in Jepsen's logs."""

    empty = None

    def read(self, state: object) -> Step:
        return state, state

    def write(self, _state: object, value: object) -> Step:
        return value, value

    def cas(self, state: object, old: object, new: object) -> Step:
        if state == old:
            return new, (old, new)
        return state, FAILED

    def excused(self, call: Call, reply: object) -> bool:
        """Let any call fail except ``cas``, whose failure means that the register held another value."""
        return reply == FAILED and call.function != "cas"


class Store(Model):
    """A string for each key. Keys are checked independently, so a state is the string of one key."""

    empty = ""

    def part(self, call: Call) -> object:
        return call.arguments[0]

    def get(self, state: str, _key: str) -> Step:
        return state, state

    def put(self, _state: str, _key: str, value: str) -> Step:
        return value, value

    def append(self, state: str, _key: str, value: str) -> Step:
        return state + value, value

    def excused(self, _call: Call, reply: object) -> bool:
        """Let any call fail."""
        return reply == FAILED


BUILT_IN_MODELS: Mapping[str, Model] = {"register": Register(), "store": Store()}
"""The models that ``fencepost judge --model`` accepts by name."""
