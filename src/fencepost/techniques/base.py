"""The interface of a technique. ``docs/architecture.md`` shows how to add one."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from fencepost.engine.context import CheckContext
from fencepost.model.explore import Scenario
from fencepost.target.target import Target


@dataclass(frozen=True, kw_only=True)
class Profile:
    """How the runner treats a technique. The defaults suit one that injects a fault into the calls of scenarios."""

    injects_faults: bool = True
    """Each operation that writes must meet a fault of such a technique, or the verdict is ``unknown``."""
    needs_exploration: bool = True
    """It uses the scenarios of the model, so the runner explores them once for all checks."""
    checks_the_model: bool = False
    """It makes one call at a time, to see whether the target follows its model at all.

    Other techniques look for what goes wrong beyond that. If the target follows a variant of its model, they use it.
    """
    runs_first: bool = False
    """It is fast and gives the simplest reproducers, so each of its parts runs before those of other techniques."""
    depends_on_timing: bool = False
    """Its findings may not come back, so the runner tries to reproduce them with a fixed schedule."""
    runs_in_chaos: bool = False
    """``fencepost chaos`` runs it again and again."""
    slow_imports: tuple[str, ...] = ()
    """Modules that the runner imports once, instead of each check."""


class Technique(Protocol):
    """One way of looking for bugs. Each of its parts is a check, which runs in a process of its own.

    An implementation must guarantee:

    - It keeps no state between checks, and takes all randomness from ``context.random``.
    - It raises ``Violation`` only for behavior that the model forbids. ``Trial`` takes care of that.
    - It counts in ``context.stats`` only what has really happened, such as a fault that a call has reached. A check
      without any count is reported as not tried.
    - It raises ``Unsupported`` if it turns out that it cannot work on this target or this machine.
    - It lets ``DeadlineExceeded`` pass, and can be killed at any moment without leaving anything outside of
      ``context.scratch``.
    """

    name: str
    """The name on the command line and in ``verdict.json``, which must never change."""
    summary: str
    """One sentence for the report."""
    profile: Profile = Profile()

    def parts(self, target: Target) -> Sequence[str]:
        """Return the names of its checks for this target: none if it does not apply. This must be fast."""

    def run(self, context: CheckContext) -> None:
        """Run the check for ``context.part``."""


class ScenarioTechnique(Technique, Protocol):
    """A technique that can be applied to a single call, and so be combined with the cancellation of that call."""

    adds_waits: bool = False
    """Whether its fault can make a coroutine wait more often than usual, as when it retries."""

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        """Inject faults into the call of the scenario. The session of the context has been entered."""
