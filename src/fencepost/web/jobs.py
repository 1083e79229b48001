"""The messages to the service that examines requests. It replies to each."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field

from fencepost.web.obstacles import Aborted, InternalFailure, NotExamined
from fencepost.web.records import RecordedRequest
from fencepost.web.results import Results


@dataclass(frozen=True)
class Claim:
    """Asks whether any of these features is new. If so, they no longer are, for any process that runs tests."""

    features: frozenset[Hashable]
    endpoint: str | None = None
    """That of the request which is left out otherwise. None for a pair."""


@dataclass(frozen=True)
class Task:
    requests: tuple[int, ...]
    """The keys in ``Job.recordings`` of a request to examine by itself, or of two that are to race."""
    features: frozenset[Hashable]


@dataclass(frozen=True)
class Job:
    """What there is to examine in one test. The channel to the checkpoint of each recording is attached."""

    recordings: Mapping[int, RecordedRequest]
    tasks: Sequence[Task]


@dataclass(frozen=True)
class AwaitProgress:
    """Asks for the ``JobCounts``, once the number of jobs that are done differs from this one, or none is left."""

    done: int


@dataclass(frozen=True)
class JobCounts:
    done: int
    total: int


@dataclass(frozen=True)
class Collect:
    """Asks for the ``Results`` so far."""


@dataclass(frozen=True)
class Done:
    """An examiner's reply to a job."""

    results: Results = field(default_factory=Results)
    unexamined: list[Task] = field(default_factory=list)
    """Another test may claim the features of these."""

    def fail(self, job: Job, task: Task, obstacle: NotExamined) -> None:
        first, *others = [job.recordings[key] for key in task.requests]
        if others:
            # An unsupported stack may be that of the other endpoint, which reports it by itself.
            kind = type(obstacle) if isinstance(obstacle, InternalFailure | Aborted) else NotExamined
            obstacle = kind(f"was not raced against {others[0].endpoint}, because one of the two {obstacle}")
        self.results.endpoint(first.endpoint).add_obstacle(obstacle)
        self.results.attribute_to(first.test)
        self.unexamined.append(task)
