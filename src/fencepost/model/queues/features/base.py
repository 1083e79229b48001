"""The interface of a feature: something that a queue may have beyond one plain job, such as a cancel or a delay.

A check has five phases: it measures the queue, judges its calls, searches, races and kills, and reports. A feature has
a part in each, so it has methods for each, which do nothing by default. An instance holds what was measured.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Protocol, Self

from fencepost.model.base import Call
from fencepost.model.conventions import Guarantee
from fencepost.model.history import Operation
from fencepost.model.queues.behavior import Behavior
from fencepost.model.queues.calls import Calls
from fencepost.model.queues.case import Case, Cause
from fencepost.model.queues.jobs import Jobs, JobState, Outcome
from fencepost.model.queues.moves import Move, Rival
from fencepost.model.queues.roles import Role
from fencepost.model.queues.terms import Terms
from fencepost.model.queues.values import Value


class Experiment(Protocol):
    """Sequential calls on a new storage. ``fencepost.gate.queues.experiments`` explains this and ``Laboratory``."""

    def call(self, call: Call) -> Operation: ...
    def follow(self, calls: Iterable[Call]) -> Self: ...
    def claim(self) -> object: ...
    def claims_at_once(self) -> bool: ...
    def after(self, role: Role) -> Self: ...
    def seconds_until_claimed(self, chores: Calls) -> float | None: ...


class Laboratory(Protocol):
    behavior: Behavior

    @property
    def terms(self) -> Terms: ...
    def learn(self, **behavior: Any) -> None: ...
    def empty(self) -> Experiment: ...
    def waiting(self) -> Experiment: ...
    def held(self) -> Experiment: ...
    def cover(self, *more: Sequence[float]) -> None: ...
    def recipe(self, start: Callable[[], Any], *, needs_time: bool) -> Calls | None: ...


@dataclass(frozen=True)
class Feature:
    """To add one, write a module in this package, and name its class in ``fencepost.model.queues.features``."""

    guarantees: ClassVar[tuple[Guarantee, ...]] = ()
    """Those that only this feature can break."""
    is_about_pairs: ClassVar[bool] = False
    """Whether its measurement relates two jobs with the same values, and so says nothing about one with others."""

    @property
    def role(self) -> Role | None:
        """The function of the check file that it needs, if any."""
        return None

    # Measuring

    def measured(self, lab: Laboratory) -> Feature:
        """Return the feature as this queue has it. The lease and the attempts are known by then."""
        return self

    def interprets(self, value: Value) -> bool:
        """Return whether an offered value belongs to this feature. For any other, the whole queue is measured anew."""
        return False

    def measured_with(self, lab: Laboratory, value: Value) -> Feature:
        """Like ``measured``, for such a value."""
        return self

    def starts(self, lab: Laboratory) -> Iterable[Experiment]:
        """Yield the states in which its role may have work to do. If it does nothing in any, that is a gap."""
        return ()

    # Judging

    def outcomes(self, terms: Terms, jobs: Jobs, call: Call, plain: list[Outcome]) -> Iterable[Outcome]:
        """Return the outcomes of any call, given those that it has without the feature."""
        return plain

    def ending(self, jobs: Jobs, call: Call) -> Iterable[JobState]:
        """Return the jobs whose leases a call of its role may end before it has its effect."""
        return ()

    def excuses_a_loss(self, jobs: Jobs, excused: Collection[Guarantee]) -> bool:
        """Return whether a drain need not look for these jobs."""
        return False

    # Searching, racing and killing

    def moves(self, terms: Terms, jobs: Jobs) -> Iterable[Move]:
        """Return further moves of the search. A call of its role on each job is a move already."""
        return ()

    def rivals(self, terms: Terms, jobs: Jobs, call: Call, takeover: Calls) -> Iterable[Rival]:
        """Return further rivals of a call. With ``takeover``, another worker gets a job."""
        return ()

    def needs_a_kill(self, jobs: Jobs) -> bool:
        """Return whether each role must be killed once in a state like this."""
        return False

    def without_it(self, calls: Calls) -> Calls | None:
        """Return like calls that do not use the feature. If they fail, too, the feature is not to blame."""
        return None

    # Reporting

    def phrases(self) -> Iterable[str]:
        """Return what was measured, for the line ``measured:``."""
        return ()

    def discrepancies(self) -> Iterable[str]:
        """Return how the measurement differs from what the check file states."""
        return ()

    def why_impossible(self, terms: Terms, guarantee: Guarantee) -> str:
        """Return why no calls can break one of its guarantees, or an empty string if some might."""
        return ""

    def cause(self, case: Case) -> Cause | None:
        """Return the cause of a breach, if the feature explains it."""
        return None

    def reworded(self, case: Case, cause: Cause) -> Guarantee:
        """Return the words for a breach that a call of its role has caused."""
        return cause.guarantee
