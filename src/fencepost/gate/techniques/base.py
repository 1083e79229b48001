"""The interface of a technique. ``CONTRIBUTING.md`` shows how to add one."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from fencepost.base.errors import Unsupported
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.results import SHORT, Priority
from fencepost.gate.target.target import Target
from fencepost.model.explore import Scenario


@dataclass(frozen=True, kw_only=True)
class Profile:
    """How the runner treats a technique. The defaults suit one that injects a fault into the calls of scenarios."""

    injects_faults: bool = True
    """The technique injects faults or rivals. If an operation that writes never gets one, the verdict is unknown."""
    needs_exploration: bool = True
    """The technique uses scenarios, so the runner explores the model before the checks start."""
    checks_the_model: bool = False
    """The technique makes one call at a time, to see whether the target follows its model at all.

    The other techniques look for further bugs. If the target follows a variant of its model, they use that variant.
    """
    runs_first: bool = False
    """The technique is fast and gives the simplest reproducers, so it goes first whenever the techniques take turns."""
    depends_on_timing: bool = False
    """A finding may not recur, so the runner tries to reproduce it with a fixed schedule."""
    races_in_threads: bool = False
    """The technique lets threads stand in for processes, if ``CheckContext.may_use_threads`` allows it."""
    runs_in_chaos: bool = False
    """``fencepost chaos`` runs the technique repeatedly."""
    only_warns: bool = False
    """Each finding is a warning, even a hang, and is reported as it is."""
    slow_imports: tuple[str, ...] = ()
    """Modules that the runner imports once, so that the checks do not each have to import them."""
    priorities: Mapping[str, Priority] = field(default_factory=dict)
    """The exceptions to the rule in ``priority_of``, by part."""

    def priority_of(self, part: str) -> Priority:
        """Return the priority of a part. As a rule, the less of the exploration it needs, the sooner it starts."""
        if part in self.priorities:
            return self.priorities[part]
        if not self.needs_exploration:
            return Priority.LIKELY
        return Priority.CHEAP if part == SHORT else Priority.ORDINARY


class Technique(Protocol):
    """One way of looking for bugs. Each of its parts is a check, which runs in a process of its own.

    An implementation must guarantee:

    - It keeps no state between checks, and takes all randomness from ``context.random``.
    - It raises ``Violation`` only for behavior that the model forbids. ``Trial`` takes care of that.
    - It counts in ``context.stats`` only what really happened, such as a fault that a call reached. A check
      without any count is reported as skipped.
    - It raises ``Unsupported`` if it turns out that it cannot work on this target or this machine.
    - It limits its work by counts, never by the clock, so that a busy machine gets the same verdict.
    - It can be killed at any time without leaving anything outside of ``context.scratch``.
    """

    name: str
    """The name on the command line and in ``verdict.json``, which must never change."""
    summary: str
    """One sentence for the report."""
    profile: Profile = Profile()

    def parts(self, target: Target) -> Sequence[str]:
        """Return the names of the parts for this target, or nothing if the technique does not apply. Must be fast."""

    def run(self, context: CheckContext) -> None:
        """Run the check for ``context.part``."""


class ScenarioTechnique(Technique, Protocol):
    """A technique that can be applied to a single call, and so be combined with the cancellation of that call."""

    adds_waits: bool = False
    """Whether its fault can make a coroutine wait more often than usual, as when it retries."""

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        """Inject faults into the call of the scenario. The caller has already entered ``context.session``."""


class Untried(Technique):
    """Stands in for a technique that cannot check a sort of target, so that the verdict line names it."""

    profile = Profile(injects_faults=False, needs_exploration=False)

    def __init__(self, technique: Technique, reason: str) -> None:
        self.name = technique.name
        self.summary = technique.summary
        self._technique = technique
        self._reason = reason

    def parts(self, target: Target) -> Sequence[str]:
        return ["all"] if self._technique.parts(target) else []

    def run(self, context: CheckContext) -> None:  # noqa: ARG002 - the protocol passes it
        raise Unsupported(self._reason)
