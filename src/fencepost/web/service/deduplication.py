"""Decides which jobs are needed, so that each feature is examined once.

``Features`` in ``data/jobs.py`` says what a feature is.

A job is needed if it is the first with some feature, or if all earlier ones with that feature have failed. Until that
is known, it stands by. So the choice depends on the order of the tests, and not on how far the examination lags behind.
"""

from collections import defaultdict
from collections.abc import Hashable
from enum import Enum, auto

from fencepost.web.data.jobs import Features

MAX_ATTEMPTS = 3
"""How many jobs get a turn at a feature, if they cannot be examined."""


class Need(Enum):
    """Whether a job must be examined, may have to be if an earlier one fails, or adds no coverage."""

    NEEDED = auto()
    STANDING_BY = auto()
    REDUNDANT = auto()


class Deduplicator:
    """Tracks which jobs have each feature, and which of them were examined. Jobs are numbered as they arrive."""

    def __init__(self) -> None:
        self.left_out: set[Hashable] = set()
        """The features that count as examined only because of ``leave_out``."""
        self._jobs_by_feature: defaultdict[Hashable, list[int]] = defaultdict(list)
        self._examined: set[Hashable] = set()
        self._succeeded: set[int] = set()
        self._failed: set[int] = set()

    def is_open(self, features: Features) -> bool:
        """Return whether another job with these features may turn out to be needed."""
        return any(len(self._jobs_by_feature[feature]) < MAX_ATTEMPTS for feature in features - self._examined)

    def is_known(self, features: Features) -> bool:
        """Return whether each of these features has been in some job, whatever has become of that job."""
        return all(feature in self._examined or self._jobs_by_feature[feature] for feature in features)

    def add(self, number: int, features: Features) -> None:
        for feature in features - self._examined:
            if len(self._jobs_by_feature[feature]) < MAX_ATTEMPTS:
                self._jobs_by_feature[feature].append(number)

    def need_for(self, number: int, features: Features) -> Need:
        """Compare a job with the earlier jobs that share its features, and have not failed.

        If job 1 has x and y, and job 2 has x, job 2 stands by. It is needed if job 1 fails, and else redundant.
        """
        queues = [self._jobs_by_feature[feature] for feature in features if number in self._jobs_by_feature[feature]]
        ahead_by_feature = [set(queue[: queue.index(number)]) - self._failed for queue in queues]
        if any(not ahead for ahead in ahead_by_feature):
            return Need.NEEDED
        if all(ahead & self._succeeded for ahead in ahead_by_feature):
            return Need.REDUNDANT
        return Need.STANDING_BY

    def withdraw(self, number: int, features: Features) -> None:
        """Let no other job stand by for one that will not be tried."""
        for feature in features:
            if number in self._jobs_by_feature[feature]:
                self._jobs_by_feature[feature].remove(number)

    def settle(self, number: int, features: Features, *, is_examined: bool) -> None:
        """Take note of whether the first stage of a job has succeeded."""
        if is_examined:
            self._succeeded.add(number)
            self._examined |= features
        else:
            self._failed.add(number)

    def leave_out(self, features: Features) -> None:
        """Take note of a job that a full run would examine, but this run does not, as with ``--fencepost-changed``.

        Its features count as examined. Later jobs would otherwise take its place, and find bugs that no full run shows.
        """
        self.left_out |= {feature for feature in features - self._examined if not self._jobs_by_feature[feature]}
        self._examined |= self.left_out

    def has_failed(self, features: Features) -> bool:
        """Return whether a job with one of these features has failed, and no other job has examined that feature."""
        return any(self._failed.intersection(self._jobs_by_feature[feature]) for feature in features - self._examined)
