"""Stands in for a technique that cannot check a lock, so that the report says what was not tried."""

from collections.abc import Sequence

from fencepost.base.errors import Unsupported
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique


class Untried(Technique):
    profile = Profile(injects_faults=False, needs_exploration=False)

    def __init__(self, technique: Technique) -> None:
        self.name = technique.name
        self.summary = technique.summary
        self._technique = technique

    def parts(self, target: Target) -> Sequence[str]:
        return ["all"] if self._technique.parts(target) else []

    def run(self, context: CheckContext) -> None:  # noqa: ARG002 - the protocol passes it
        raise Unsupported("it cannot check a lock that a handle holds between calls")
