"""The requests of a test that are kept until it has ended, each with its checkpoint."""

from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.recording.traces import RequestTrace
from fencepost.web.replay.checkpoint import Checkpoint

MAX_FOLLOWERS = 2
"""For one request. Each is a process, and costs a few runs for each note."""


class Follower(NamedTuple):
    """A later request of the same test, which uses a table that a candidate writes."""

    recording: RecordedUnit
    checkpoint: Checkpoint


@dataclass(frozen=True)
class Candidate:
    """A request that can be examined."""

    recording: RecordedUnit
    features: frozenset[Hashable]
    """It is worth examining if no earlier request had one of these."""
    trace: RequestTrace
    checkpoint: Checkpoint
    is_of_fixture: bool
    is_repeat: bool
    """Whether earlier requests of this process have had all of its features."""
    followers: list[Follower] = field(default_factory=list)

    def close(self) -> None:
        self.checkpoint.close()
        for follower in self.followers:
            follower.checkpoint.close()

    def wants_as_follower(self, endpoint: str, trace: RequestTrace) -> bool:
        """The examiner repeats the request itself in any case."""
        endpoints = [self.recording.endpoint, *(follower.recording.endpoint for follower in self.followers)]
        depends = any(use.table in trace.used_tables for use in self.trace.writes)
        return depends and endpoint not in endpoints and len(self.followers) < MAX_FOLLOWERS
