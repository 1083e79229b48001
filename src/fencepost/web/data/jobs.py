"""The messages to the service that examines requests, and from there to an examiner. Each gets a reply."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from fencepost.findings.kinds import Symptom
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.obstacles import (
    Aborted,
    FailsAlone,
    InternalFailure,
    NotExamined,
    Tolerance,
    Unstaged,
    Unsuitable,
)
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Pair, Results, pair_of
from fencepost.web.data.retests import Conduct, Retest
from fencepost.web.data.units import Intent

Features = frozenset[Hashable]
"""The coverage of a job.

As in a fuzzer, a *feature* is one element of coverage: a line that reads or writes a table, the path of a request
through such lines, or a pair of endpoints. A job is worth examining if it has a feature that no earlier job had.
"""


def unique_features() -> Features:
    """Return features that no other job has, for a job that must never count as redundant."""
    return frozenset({object()})


def features_of_pair(*requests: RecordedUnit) -> Features:
    return frozenset({frozenset(request.endpoint for request in requests)})


def features_of_rivalry(endpoint: str, subject: Hashable) -> Features:
    """Return the features of two requests to one endpoint. ``subject`` is the column or the check that they vie for."""
    return frozenset({("rivalry", endpoint, subject)})


@dataclass(frozen=True)
class IsWanted:
    """Asks whether a job with these features may be needed, so that most redundant jobs are never submitted."""

    features: Features
    endpoint: str | None = None
    """The endpoint of the request that is left out if the answer is no. None for a pair."""


@dataclass(frozen=True)
class IsKnown:
    """Asks whether earlier jobs have had all of these features, from whichever process."""

    features: Features


@dataclass(frozen=True, kw_only=True)
class ReplayJob:
    """A request to examine by itself, or two that are to race. A channel to a branch of each checkpoint is attached.

    If it ``joins_pool``, the channel to the checkpoint itself comes before those.
    """

    requests: Sequence[RecordedUnit]
    followers: Sequence[RecordedUnit] = ()
    """The later requests that may show harm; see ``scenarios/followers.py``. Their channels come last."""
    features: Features
    is_set_up: bool = False
    """Whether a fixture has made the request, or it only arranges its test."""
    is_variant: bool = False
    """Whether earlier requests have had all of its lines. They represent it in the pool, which it must not flood."""
    is_other_payload: bool = False
    """Whether the request does nothing new at its endpoint, but may change other columns."""
    is_from_pool: bool = False
    is_rivalry: bool = False
    """Whether it is a pair at one endpoint that is raced only if the first request gets the other refused."""
    retest: Retest | None = None

    @property
    def is_pair(self) -> bool:
        return len(self.requests) > 1

    @property
    def is_partner(self) -> bool:
        return all(request.is_partner for request in self.requests)

    @property
    def is_discovered(self) -> bool:
        return any(request.is_discovered for request in self.requests)

    @property
    def is_survey(self) -> bool:
        """Whether only the footprint is wanted."""
        return self.is_other_payload or self.is_partner

    @property
    def joins_pool(self) -> bool:
        return not (self.is_pair or self.is_set_up or self.is_variant) and self.requests[0].intent is not Intent.READ

    @property
    def is_optional(self) -> bool:
        """Whether its endpoint counts as fully examined without it."""
        return self.is_survey or self.is_from_pool or self.is_rivalry

    @property
    def pair(self) -> Pair:
        return pair_of(*(request.endpoint for request in self.requests))

    @property
    def endpoint(self) -> str:
        return self.requests[0].endpoint


@dataclass(frozen=True)
class ResultsOfTest:
    """Reports what a test process has seen of one test."""

    test: str
    results: Results
    is_rerun: bool = False
    """Whether the test has run before. These results then replace the earlier ones, so that each test counts once."""


@dataclass(frozen=True)
class Sightings:
    """Reports the uses of edits that outlast a test. The reply has those of all processes.

    What one process does with an edit may reach the tests of another, as when it loads a schema for all workers.
    """

    reason_for_all: str = ""
    """Why any request is affected, or empty."""
    fixtures: Mapping[str, str] = field(default_factory=dict)
    """An edit that affects a fixture, by the name of the fixture."""

    def joined(self, later: Sightings) -> Sightings:
        return Sightings(self.reason_for_all or later.reason_for_all, {**later.fixtures, **self.fixtures})


@dataclass(frozen=True)
class OfferReader:
    """Offers a request that may show harm in any job; see ``scenarios/readers.py``. Its checkpoint is attached."""

    recording: RecordedUnit


@dataclass(frozen=True)
class OfferRefusal:
    """Offers a refused request as a rival for those of other tests. Its checkpoint is attached."""

    recording: RecordedUnit


class NoteCause(NamedTuple):
    """A key that is equal for the repeats of a note, within one job and across jobs."""

    place: str
    hazard: str
    symptom: Symptom
    subject: str


@dataclass(frozen=True, order=True, kw_only=True)
class OpenNote:
    """A job's request for readers, for a note with wrong rows. The most promising request sorts first."""

    has_right_row_count: bool
    """Whether only values are wrong. A surplus or missing row is more likely to break a reader."""
    cause: NoteCause
    requests: tuple[tuple[str, str, int], ...]
    """The test, the endpoint and the ordinal of each actor. Unlike the number of a job, they are repeatable."""
    tables: frozenset[str] = field(compare=False)
    """The tables with wrong rows."""
    asked: frozenset[str] = field(compare=False)
    """The endpoints that the job has already run on those rows."""


@dataclass(frozen=True)
class Review:
    """The last stage of a job with open notes. A channel to a branch of each reader is attached."""

    readers: Sequence[RecordedUnit] = ()
    endpoints: Mapping[NoteCause, Sequence[str]] = field(default_factory=dict)
    """The endpoints of the readers to ask about each cause."""


class Goal(Enum):
    """The state of the backlog that a process waits for."""

    ROOM = auto()
    """The backlog can take the jobs of another test."""
    END = auto()
    """No job is left."""


@dataclass(frozen=True)
class Await:
    """Asks for the ``BacklogStatus``, once the goal is reached, the time has run out, or this timeout has passed."""

    goal: Goal
    timeout_s: float


@dataclass(frozen=True)
class FixProgress:
    """The function for which fixes are being tried, and the share of the errors that have had their turn."""

    function: str
    fraction: float


@dataclass(frozen=True, kw_only=True)
class BacklogStatus:
    """The progress of the examination, in reply to ``Await``."""

    may_go_on: bool
    """Whether the goal is reached, or the time has run out."""
    revision: int
    """How many stages have changed the findings."""
    jobs: int
    begun: int
    """How many of the jobs have had their first stage."""
    finished: int
    fixing: FixProgress | None = None


@dataclass(frozen=True)
class TestsEnded:
    """Says that no more jobs will come, so that the last pairs can be chosen."""


@dataclass(frozen=True)
class Collect:
    """Asks for the ``Results`` so far."""


@dataclass(frozen=True)
class Advance:
    """Asks an examiner to run the next stage of a job. The reply is a ``JobState``, or None if it has no such job."""

    number: int
    job: ReplayJob | None = None
    """The job itself. Like the channels to its checkpoints, it is sent only for the first stage."""
    review: Review = field(default_factory=Review)


@dataclass(frozen=True)
class Abandon:
    """Tells an examiner to forget a job that it has begun."""

    number: int


@dataclass(frozen=True)
class FreeMemory:
    """Tells an examiner to end the branches that it keeps only in case that a later job needs them."""


@dataclass
class JobState:
    """What an examiner has found out about a job so far."""

    results: Results = field(default_factory=Results)
    """The results of all stages that have ended."""
    is_examined: bool = False
    """Whether the first stage has succeeded. If not, another job with the same features takes its place."""
    is_finished: bool = False
    footprint: Footprint | None = None
    open_notes: Sequence[OpenNote] = ()
    """One note of each cause for its ``Review``, once that is the only stage left."""
    conduct: Conduct = field(default_factory=Conduct)
    """It stays empty without ``--fencepost-try-fixes``."""

    def fail(self, job: ReplayJob, obstacle: NotExamined) -> None:
        """End the job, and record the obstacle unless the run can do without this job."""
        first, *others = job.requests
        may_fail_run = isinstance(obstacle, InternalFailure | Aborted)
        # A request that is replayed only for its footprint may still take a branch that fails on PostgreSQL.
        may_fail_run |= job.is_other_payload and not job.is_partner and isinstance(obstacle, FailsAlone)
        is_only_counted = not may_fail_run and (job.is_optional or isinstance(obstacle, Unstaged))
        if others:
            reason = str(obstacle) if isinstance(obstacle, Unstaged) else f"one of the two {obstacle}"
            self.results.pairs.unstaged[job.pair] = reason
            # Any other obstacle may be that of the other endpoint, which reports it by itself.
            kind = type(obstacle) if may_fail_run else Unsuitable
            obstacle = kind(f"was not raced against {others[0].endpoint}, because {reason}")
        if not is_only_counted:
            endpoint = self.results.endpoint(first.endpoint)
            endpoint.add_obstacle(obstacle)
            if obstacle.tolerance is not Tolerance.ALWAYS:
                endpoint.missed_writes |= first.writes
            self.results.attribute_to(first.test)
        self.is_finished = True
