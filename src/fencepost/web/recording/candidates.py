"""Chooses which requests of a test to examine, and submits them to the service when the test has ended."""

import contextlib
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import combinations
from typing import NamedTuple, Self

from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import (
    Features,
    IsKnown,
    IsWanted,
    OfferReader,
    OfferRefusal,
    ReplayJob,
    features_of_pair,
    features_of_rivalry,
)
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.units import Intent, UnitKind
from fencepost.web.recording.traces import RequestTrace
from fencepost.web.replay.checkpoint import Checkpoint

MAX_FOLLOWERS = 2
"""The most followers of one request. Each is a process, and costs a few runs for each note."""


class Follower(NamedTuple):
    """A request that may show the harm of another: a later one of the same test, or a reader for those of any test."""

    recording: RecordedUnit
    checkpoint: Checkpoint


@dataclass(frozen=True)
class Candidate:
    """A request that can be examined. It is kept, with its checkpoint, until its test has ended."""

    recording: RecordedUnit
    features: frozenset[Hashable]
    """Its coverage; see ``Features``."""
    trace: RequestTrace
    checkpoint: Checkpoint
    is_set_up: bool
    """Whether a fixture has made the request, or it only arranges its test."""
    is_repeat: bool
    """Whether earlier requests of this process have had all of its features."""
    has_caller: bool = False
    """Whether it is a discovered function, and earlier requests of this process have made all of its writes."""
    is_irreplaceable: bool = False
    """Whether no other request may stand in for it, since the base revision is asked about this one."""
    followers: list[Follower] = field(default_factory=list)

    @property
    def lines(self) -> Features:
        return _lines_of(self.recording, self.trace)

    def close(self) -> None:
        self.checkpoint.close()
        for follower in self.followers:
            follower.checkpoint.close()

    def as_arrangement(self) -> Self:
        """Return the candidate of a function that only arranges its test. It stands in for no call that is tested."""
        recording = replace(self.recording, is_arrangement=True)
        features = frozenset({(recording.endpoint, self.trace.path)})
        return replace(self, recording=recording, features=features, is_set_up=True)

    def as_partner(self) -> Self:
        """Return the candidate of a request that the edits of ``--fencepost-changed`` do not affect."""
        return replace(self, recording=replace(self.recording, is_partner=True))

    def as_irreplaceable(self) -> Self:
        own_feature = ("is asked for", self.recording.test, self.features)
        return replace(self, features=self.features | {own_feature}, is_irreplaceable=True)

    def wants_as_follower(self, endpoint: str, trace: RequestTrace) -> bool:
        """Return whether a later request may show harm. The examiner repeats the request itself in any case."""
        endpoints = [self.recording.endpoint, *(follower.recording.endpoint for follower in self.followers)]
        depends = any(use.table.lower() in trace.used_tables for use in self.trace.writes)
        return depends and endpoint not in endpoints and len(self.followers) < MAX_FOLLOWERS


def features_of(recording: RecordedUnit, trace: RequestTrace) -> Features:
    """Return the coverage of a request: its lines, and its path through them."""
    path = path_of(recording.endpoint, recording.intent, trace)
    paths = {path, (path, "is under test")} if recording.is_discovered else {path}
    return _lines_of(recording, trace) | paths


def path_of(endpoint: str, intent: Intent, trace: RequestTrace) -> Hashable:
    """Return the feature that a request must share with another one in order to stand in for it.

    One that does more may hide a bug: its coupon or its lock, say, may stop the race for the last seat. One that does
    less may lack the bug: a single round of a loop that locks cannot deadlock.
    """
    if intent is Intent.READ:  # what writes then is mostly a middleware, and the same at every endpoint
        return frozenset(trace.writes), trace.locking
    return endpoint, trace.path


def _lines_of(recording: RecordedUnit, trace: RequestTrace) -> Features:
    """Return the lines with which a request reads and writes its tables, and its endpoint with those that it writes.

    A line that locks repeatedly counts once more, since the pool needs such a request for the order of its locks.
    """
    loops: Features = frozenset((recording.endpoint, "repeats", use.innermost) for use in trace.repeated_locks)
    if recording.is_discovered:  # it cannot stand in for another unit, since its callers may overrule its findings
        return loops | {(recording.endpoint, use.innermost) for use in trace.writes}
    lines: Features = frozenset(use.innermost for use in trace.relevant_uses)
    if recording.intent is Intent.READ:
        return lines
    return lines | loops | {(recording.endpoint, recording.written_tables)}


def submit_new(
    candidates: Sequence[Candidate], refusals: Sequence[Candidate], service: Channel, *, has_pool: bool
) -> None:
    """Submit the requests that do something new."""
    with contextlib.ExitStack() as stack:
        distinct = _distinct(candidates)
        pairs = [(pair, _job(pair, features_of_pair(*(each.recording for each in pair)))) for pair in _pairs(distinct)]
        rivalries = list(_rivalries(candidates, refusals))
        for pair, job in pairs + rivalries:
            if service.ask(IsWanted(job.features)):
                with _branches(pair, job) as branches:
                    service.ask(job, branches)

        ordered = sorted(distinct, key=lambda each: (each.is_set_up, -len(each.features)))
        jobs = [(candidate, _own_job(candidate, service)) for candidate in ordered]
        jobs += _surveys(candidates, service) if has_pool else []
        # The service may branch a checkpoint as soon as it has got it, so this process must be done with that.
        wanted = [
            (candidate, job, stack.enter_context(_branches([candidate], job)))
            for candidate, job in jobs
            if service.ask(IsWanted(job.features, None if job.is_survey else job.endpoint))
        ]
        for candidate, job, branches in wanted:
            service.ask(job, [candidate.checkpoint.channel, *branches] if job.joins_pool else branches)
        paired = {refusal.checkpoint for (_, refusal), _ in rivalries}
        unpaired = [refusal for refusal in refusals if refusal.checkpoint not in paired]
        for refusal in unpaired if has_pool else ():
            service.ask(OfferRefusal(refusal.recording), [refusal.checkpoint.channel])


def offer_readers(readers: Sequence[Follower], service: Channel) -> None:
    """Offer readers to the service. It branches none before the tests have ended, so one may also be a candidate."""
    for reader in readers:
        service.ask(OfferReader(reader.recording), [reader.checkpoint.channel])


def _distinct(candidates: Sequence[Candidate]) -> list[Candidate]:
    firsts: dict[Features, Candidate] = {}
    for candidate in candidates:
        firsts.setdefault(candidate.features, candidate)
    return list(firsts.values())


def _own_job(candidate: Candidate, service: Channel) -> ReplayJob:
    is_variant = not candidate.is_irreplaceable and (candidate.has_caller or service.ask(IsKnown(candidate.lines)))
    return replace(_job([candidate], candidate.features), is_variant=is_variant)


def _surveys(candidates: Sequence[Candidate], service: Channel) -> Iterator[tuple[Candidate, ReplayJob]]:
    """Yield the jobs that only take a footprint.

    A request that does nothing new may still change other columns, which only a replay shows.
    """
    for candidate in candidates:
        recording = candidate.recording
        if candidate.is_set_up or recording.intent is not Intent.WRITE or not candidate.trace.updated_tables:
            continue
        if candidate.is_repeat or service.ask(IsKnown(candidate.lines)):
            job = _job([candidate], frozenset({("another payload", recording.endpoint)}))
            yield candidate, replace(job, followers=(), is_other_payload=True)


def _pairs(candidates: Sequence[Candidate]) -> Iterator[tuple[Candidate, Candidate]]:
    """Yield the HTTP requests that are raced whatever the budget for pairs is. The later one comes first."""
    requests = [each for each in candidates if each.recording.kind is UnitKind.REQUEST]
    for earlier, later in combinations(requests, 2):
        are_different = earlier.recording.endpoint != later.recording.endpoint
        may_overwrite = earlier.trace.updated_tables & later.trace.updated_tables
        if are_different and may_overwrite and Intent.READ not in (earlier.recording.intent, later.recording.intent):
            yield later, earlier


def _rivalries(
    candidates: Sequence[Candidate], refusals: Sequence[Candidate]
) -> Iterator[tuple[tuple[Candidate, Candidate], ReplayJob]]:
    """Yield each refused request with the latest accepted one at its endpoint, which may be the reason for the refusal.

    The refusal of an exact repeat is left to the double submit.
    """
    for refusal in refusals:
        ours = refusal.recording
        for accepted in reversed(candidates):
            theirs = accepted.recording
            if theirs.endpoint != ours.endpoint or theirs.ordinal >= ours.ordinal:
                continue
            is_repeat = (theirs.url_path, theirs.typed_words) == (ours.url_path, ours.typed_words)
            if not is_repeat and ours.used_among(theirs.written_tables):
                job = _job([accepted, refusal], features_of_rivalry(ours.endpoint, refusal.trace.uses))
                yield (accepted, refusal), replace(job, followers=(), is_rivalry=True)
            break


@contextlib.contextmanager
def _branches(candidates: Sequence[Candidate], job: ReplayJob) -> Iterator[list[Channel]]:
    followers = candidates[0].followers if job.followers else []
    checkpoints = [each.checkpoint for each in candidates] + [each.checkpoint for each in followers]
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(each.branch())) for each in checkpoints]


def _job(candidates: Sequence[Candidate], features: Features) -> ReplayJob:
    is_examined = not all(candidate.recording.is_partner for candidate in candidates)
    return ReplayJob(
        requests=[candidate.recording for candidate in candidates],
        followers=[follower.recording for follower in candidates[0].followers if is_examined],
        features=features,
        is_set_up=any(candidate.is_set_up for candidate in candidates),
    )
