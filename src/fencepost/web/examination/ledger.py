"""The service's account of what has been claimed, examined and found."""

import threading
from collections import Counter, defaultdict
from collections.abc import Hashable

from fencepost.web.jobs import Claim, Done, Job, JobCounts
from fencepost.web.obstacles import Unsuitable
from fencepost.web.results import Results

MAX_ATTEMPTS = 3
"""How many tests get a turn at a feature, if their requests cannot be examined."""
PASSED_OVER = "was skipped in favor of a similar request, which then could not be examined"


class Ledger:
    """Any thread may use it."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._results = Results()
        self._claimed: set[Hashable] = set()
        self._examined: set[Hashable] = set()
        self._failures: Counter[Hashable] = Counter()
        self._passed_over: defaultdict[str, set[Hashable]] = defaultdict(set)
        """By endpoint, the features of the requests that were left out because others had claimed those."""
        self._done = 0
        self._total = 0

    def claim(self, claim: Claim) -> bool:
        with self._changed:
            is_new = not claim.features <= self._claimed
            self._claimed |= claim.features
            if not is_new and claim.endpoint is not None:
                self._passed_over[claim.endpoint] |= claim.features
            return is_new

    def begin_job(self) -> None:
        with self._changed:
            self._total += 1

    def end_job(self, job: Job, done: Done) -> None:
        with self._changed:
            self._results.add(done.results)
            for task in job.tasks:
                if task in done.unexamined:
                    self._failures.update(task.features)
                else:
                    self._examined |= task.features
            released = {feature for task in done.unexamined for feature in task.features} - self._examined
            self._claimed -= {feature for feature in released if self._failures[feature] < MAX_ATTEMPTS}
            self._done += 1
            self._changed.notify_all()

    def add(self, results: Results) -> None:
        with self._changed:
            self._results.add(results)

    def await_progress(self, done: int) -> JobCounts:
        with self._changed:
            self._changed.wait_for(lambda: self._done != done or self._done == self._total)
            return JobCounts(self._done, self._total)

    def results(self) -> Results:
        with self._changed:
            results = Results(unfinished=self._total - self._done)
            results.add(self._results)
            never_examined = self._failures.keys() - self._examined
            for name, features in self._passed_over.items():
                if features & never_examined and not results.endpoint(name).obstacles:
                    results.endpoint(name).add_obstacle(Unsuitable(PASSED_OVER))
            return results
