"""Chooses which requests of a test to examine, and hands them over."""

import contextlib
from collections.abc import Iterator, Sequence
from itertools import combinations

import psutil

from fencepost.web.channel import Channel
from fencepost.web.jobs import Claim, Features, Job
from fencepost.web.recording.candidates import Candidate
from fencepost.web.units import Intent


def submit_new(candidates: Sequence[Candidate], service: Channel) -> None:
    """Submit the requests that do something new, and close all checkpoints."""
    try:
        # A request that does more may make a smaller one redundant.
        for candidate in sorted(candidates, key=lambda each: (each.is_of_fixture, -len(each.features))):
            if service.ask(Claim(candidate.features, candidate.recording.endpoint)):
                _submit([candidate], candidate.features, service)
        for pair in _pairs(candidates):
            features: Features = frozenset({frozenset(each.recording.endpoint for each in pair)})
            if service.ask(Claim(features)):
                _submit(pair, features, service)
    finally:
        for candidate in candidates:
            candidate.close()


def _pairs(candidates: Sequence[Candidate]) -> Iterator[tuple[Candidate, Candidate]]:
    """The later request comes first."""
    for earlier, later in combinations(candidates, 2):
        are_different = earlier.recording.endpoint != later.recording.endpoint
        may_overwrite = earlier.trace.updated_tables & later.trace.updated_tables
        if are_different and may_overwrite and Intent.READ not in (earlier.recording.intent, later.recording.intent):
            yield later, earlier


def _submit(candidates: Sequence[Candidate], features: Features, service: Channel) -> None:
    followers = candidates[0].followers
    job = Job(
        requests=[candidate.recording for candidate in candidates],
        followers=[follower.recording for follower in followers],
        features=features,
        is_of_fixture=any(candidate.is_of_fixture for candidate in candidates),
        memory_bytes=psutil.Process().memory_info().rss,  # the forks of one test share most of theirs
    )
    checkpoints = [each.checkpoint for each in candidates] + [each.checkpoint for each in followers]
    with contextlib.ExitStack() as stack:
        service.ask(job, [stack.enter_context(contextlib.closing(each.branch())) for each in checkpoints])
