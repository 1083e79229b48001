"""The messages to the service that examines requests, and from there to an examiner. Each gets a reply."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from fencepost.web.obstacles import Aborted, InternalFailure, NotExamined
from fencepost.web.records import RecordedUnit
from fencepost.web.results import Results

Features = frozenset[Hashable]
"""What a request does, or which two are paired. It is worth examining if no earlier one has done all of that."""


@dataclass(frozen=True)
class Claim:
    """Asks whether a job with these features may be needed. That spares the service most of the others."""

    features: Features
    endpoint: str | None = None
    """That of the request which is left out otherwise. None for a pair."""


@dataclass(frozen=True, kw_only=True)
class Job:
    """A request to examine by itself, or two that are to race. A channel to the checkpoint of each is attached."""

    requests: Sequence[RecordedUnit]
    followers: Sequence[RecordedUnit] = ()
    """See ``examination.followers``. Their channels come last."""
    features: Features
    is_of_fixture: bool = False
    memory_bytes: int = 0
    """The most that its checkpoints can come to take. At first, they share nearly all of it with the tests."""

    @property
    def is_pair(self) -> bool:
        return len(self.requests) > 1

    @property
    def endpoint(self) -> str:
        return self.requests[0].endpoint


class Goal(Enum):
    ROOM = auto()
    """The backlog can take the jobs of another test."""
    END = auto()
    """No job is left."""


@dataclass(frozen=True)
class Await:
    """Asks for the ``Status``, once the goal is reached, the time has run out, or this timeout has passed."""

    goal: Goal
    timeout_s: float


@dataclass(frozen=True, kw_only=True)
class Status:
    may_go_on: bool
    """Whether the goal is reached, or the time has run out."""
    stages: int
    """How many have ended. The results are the same for as long as this is."""
    jobs: int
    begun: int
    """How many of the jobs have had their first stage."""
    finished: int


@dataclass(frozen=True)
class Collect:
    """Asks for the ``Results`` so far."""


@dataclass(frozen=True)
class Advance:
    """Asks an examiner to run the next stage of a job. The reply is a ``JobState``, or None if it has no such job."""

    number: int
    job: Job | None = None
    """Only for the first stage, as are the attached channels."""


@dataclass(frozen=True)
class Abandon:
    """Tells an examiner to forget a job that it has begun."""

    number: int


@dataclass
class JobState:
    results: Results = field(default_factory=Results)
    """Those of all stages so far."""
    is_examined: bool = False
    """Whether the first stage has succeeded. If not, another job with the same features takes its place."""
    is_finished: bool = False

    def fail(self, job: Job, obstacle: NotExamined) -> None:
        first, *others = job.requests
        if others:
            # An unsupported stack may be that of the other endpoint, which reports it by itself.
            kind = type(obstacle) if isinstance(obstacle, InternalFailure | Aborted) else NotExamined
            obstacle = kind(f"was not raced against {others[0].endpoint}, because one of the two {obstacle}")
        self.results.endpoint(first.endpoint).add_obstacle(obstacle)
        self.results.attribute_to(first.test)
        self.is_finished = True
