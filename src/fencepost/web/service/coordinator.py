"""Lets the threads of the service share the backlog and its planners, and decides when the tests must wait.

Invariants
----------
- Each open job keeps a fork of the test process alive. So the tests wait while the backlog is full, and memory does not
  grow with the suite. Only active jobs fill the backlog: the planners have their own bounds for the other forks.
- After each change of the backlog, every planner gets a turn before any waiting thread goes on.
- Which jobs are chosen depends on no timing and no size in memory. ``memory.py`` says what a lack of memory does.
- Once the user's time has run out, nobody waits. A full backlog drops its least urgent job instead, and the results
  list what is left.
"""

import contextlib
import math
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import (
    Await,
    BacklogStatus,
    Features,
    Goal,
    IsWanted,
    JobState,
    ReplayJob,
    ResultsOfTest,
    Sightings,
    unique_features,
)
from fencepost.web.data.options import Options
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Edits, Results
from fencepost.web.service.accounting import report_unrecorded, report_unsubmitted
from fencepost.web.service.backlog import Backlog, OpenJob
from fencepost.web.service.callers import leave_to_callers
from fencepost.web.service.fixes import FixSearch
from fencepost.web.service.memory import Demand, ForkHolder, Measurement, Pressure
from fencepost.web.service.on_demand import lowered_if_made_on_demand
from fencepost.web.service.pairing import PairPlanner
from fencepost.web.service.reviews import ReviewPlanner
from fencepost.web.service.shares import keep_share

MAX_JOBS = 64
"""The most active jobs. Each has up to four processes with a socket each, which stays well below the usual limits."""
JOBS_PER_EXAMINER = 6
"""Enough to keep an examiner busy. More only take memory, unless a limit on the time makes breadth matter."""


class Coordinator:
    """The thread-safe front of the backlog, for the test processes and the examiners."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._changed = threading.Condition()
        self._backlog = Backlog(options, on_end=self._note_end_of_job)
        self._pairs = PairPlanner(self._backlog, options)
        self._reviews = ReviewPlanner(self._backlog)
        self._fixes = FixSearch()
        self._recorded: defaultdict[str, Results] = defaultdict(Results)
        """What the test processes have reported by themselves, by test."""
        self._first_pass = Edits()
        """What they have reported before any test has run again."""
        self._sightings = Sightings()
        self._pressure = Pressure.NONE
        self._demand = Demand()
        self._wait_budget = _WaitBudget(options.max_time_s)
        self._have_tests_ended = False

    @property
    def is_short_of_memory(self) -> bool:
        return self._pressure is not Pressure.NONE

    def add_results(self, message: ResultsOfTest) -> None:
        with self._changed:
            if message.is_rerun:
                self._recorded[message.test] = Results()
            else:
                self._first_pass.add(message.results.edits)
            self._recorded[message.test].add(message.results)

    def add_sightings(self, sightings: Sightings) -> Sightings:
        """Return those of all processes."""
        with self._changed:
            self._sightings = self._sightings.joined(sightings)
            return self._sightings

    def is_wanted(self, question: IsWanted) -> bool:
        with self._changed:
            return self._backlog.is_wanted(question)

    def is_known(self, features: Features) -> bool:
        with self._changed:
            return self._backlog.deduplicator.is_known(features)

    def add(self, job: ReplayJob, checkpoints: Sequence[Channel]) -> None:
        """Take over a job of a test, and its checkpoints."""
        with self._changed:
            if job.is_pair and not job.is_rivalry and self._options.is_in_focus(job.requests):
                self._pairs.exclude(job.pair)
            if job.is_partner and not job.is_other_payload:
                self._backlog.deduplicator.leave_out(job.features)
                job = replace(job, features=unique_features())  # it may still have to run, for its footprint
            if self._is_needless(job):
                for checkpoint in checkpoints:
                    checkpoint.close()
                return
            if job.joins_pool and checkpoints:
                for_pool, *for_job = checkpoints
                self._pairs.offer(job.requests[0], for_pool, self._backlog.add(job, for_job))
            else:
                self._backlog.add(job, checkpoints)
            self._plan()

    def add_reader(self, recording: RecordedUnit, checkpoint: Channel) -> None:
        with self._changed:
            self._reviews.readers.add(recording, checkpoint)

    def add_refusal(self, recording: RecordedUnit, checkpoint: Channel) -> None:
        with self._changed:
            self._pairs.offer(recording, checkpoint)
            self._plan()

    def note_end_of_tests(self) -> None:
        with self._changed:
            self._have_tests_ended = True
            self._backlog.remove_inactive_partners()
            self._plan()

    def take(self, examiner: int) -> OpenJob:
        """Block until there is a job for the examiner process with this number, and return the job.

        The caller runs its next stage, or abandons it if it ``is_dropped``, and must then hand it to ``put_back``.
        """
        with self._changed:
            while (taken := self._backlog.take(examiner, self._pressure)) is None:
                self._changed.wait()
            if taken.review is not None:
                # This stage replays requests of other tests on the job's wrong rows, and needs a fork of each test.
                taken.checkpoints = [self._reviews.readers.branch(reader) for reader in taken.review.readers]
            return taken

    def put_back(self, taken: OpenJob, state: JobState) -> None:
        with self._changed:
            self._backlog.put_back(taken, state)
            self._plan()

    def wait(self, request: Await) -> BacklogStatus:
        """Block until the goal of the request is reached, its timeout has passed, or the user's time has run out."""

        def is_reached() -> bool:
            if request.goal is Goal.ROOM:
                return len(self._backlog.active) < self._capacity and not self._must_release_fork()
            return not self._backlog.open

        with self._changed:
            if not is_reached():
                with self._wait_budget.waiting() as remaining_s:
                    self._changed.wait_for(is_reached, min(request.timeout_s, remaining_s))
            may_go_on = is_reached() or self._wait_budget.has_run_out
            return self._backlog.status(may_go_on=may_go_on, fixing=self._fixes.progress)

    def adapt_to_memory(self, measure: Callable[[], Measurement]) -> None:
        """Measure the forks, release one if nothing else helps, and block until the next measurement is due."""
        with self._changed:
            had_to_release = self._must_release_fork()  # if not, the measurement may include a job that ends meanwhile
        measurement = measure()
        with self._changed:
            self._pressure = measurement.pressure
            if self.is_short_of_memory:  # the fork of a partner can be released only once it is in the pool
                self._backlog.replays_partners = True
            if had_to_release and self._must_release_fork():
                self._demand.bytes_per_fork = max(self._demand.bytes_per_fork, measurement.largest_bytes)
                max(self._holders, key=lambda holder: holder.idle_forks).release_one()
            self._plan()
            self._changed.wait_for(self._must_release_fork, measurement.pause_s)

    def results(self) -> Results:
        """Return the results of the whole run, as if it ended now."""
        with self._changed:
            results = Results()
            for of_test in self._recorded.values():
                results.add(of_test)
            for part in (self._backlog, self._pairs, self._reviews, self._fixes):
                part.report_to(results)
            report_unrecorded(self._first_pass.affected_writers, results, have_tests_ended=self._have_tests_ended)
            if self._have_tests_ended:
                report_unsubmitted(results, self._backlog.deduplicator)
            results.is_out_of_time = bool(results.unfinished) and self._wait_budget.has_run_out
            results.wanted_memory_bytes = self._demand.budget_above(self._options.max_memory_bytes)
            results.findings = [lowered_if_made_on_demand(each, results.uses_of_gets) for each in results.findings]
            leave_to_callers(results)
            keep_share(results, self._options.shard, self._backlog.results_of_pairs())
            return results

    def _is_needless(self, job: ReplayJob) -> bool:
        """Return whether a job is a partner that cannot be in any pair, or a pair that this run is not to race."""
        if job.is_partner:
            return not job.joins_pool or self._options.max_pairs == 0
        return job.is_pair and not (self._options.shard.owns(*job.pair) and self._options.is_in_focus(job.requests))

    def _plan(self) -> None:
        """Let each planner react to a change of the backlog, and wake the threads that wait."""
        self._backlog.remove_redundant()
        self._pairs.plan(have_tests_ended=self._have_tests_ended)
        self._reviews.plan(have_tests_ended=self._have_tests_ended)
        are_findings_final = self._have_tests_ended and not self._backlog.open
        if self._wait_budget.has_run_out:
            least_capacity = 2 * self._options.processes  # a job that is running cannot be dropped
            self._backlog.shrink_below(max(self._capacity, least_capacity))
        elif self._options.tries_fixes and are_findings_final:
            for job, checkpoints in self._fixes.next_batch(self.results().findings):
                self._backlog.add(job, checkpoints)
        self._demand.forks = max(self._demand.forks, sum(holder.wanted_forks for holder in self._holders))
        self._backlog.check_invariants()
        self._changed.notify_all()

    def _note_end_of_job(self, ended: OpenJob) -> None:
        if self._options.tries_fixes:
            self._fixes.note_end(ended.job, ended.spares, ended.state)

    @property
    def _capacity(self) -> int:
        """The number of active jobs at which the backlog is full."""
        examiners = self._options.processes
        if self._pressure is Pressure.EXCEEDED:
            return 1
        if self._pressure is Pressure.TIGHT:
            return examiners
        has_time_limit = math.isfinite(self._options.max_time_s)
        wanted = MAX_JOBS if has_time_limit else min(MAX_JOBS, JOBS_PER_EXAMINER * examiners)
        return max(wanted, 2 * examiners)

    @property
    def _holders(self) -> list[ForkHolder]:
        return [self._pairs.pool, self._reviews.readers, self._fixes, self._reviews]

    def _must_release_fork(self) -> bool:
        """Return whether memory is short, and waiting for jobs cannot help. After the tests, no idle fork grows."""
        if self._have_tests_ended or not self.is_short_of_memory:
            return False
        may_wait = bool(self._backlog.active) and not self._wait_budget.has_run_out
        return not may_wait and any(holder.idle_forks for holder in self._holders)


class _WaitBudget:
    """The time for which pytest may still wait for the examination. Concurrent waits count once."""

    def __init__(self, max_time_s: float) -> None:
        self._remaining_s = max_time_s
        self._waiters = 0
        self._since = 0.0

    @property
    def has_run_out(self) -> bool:
        return self._remaining_s <= 0

    @contextlib.contextmanager
    def waiting(self) -> Iterator[float]:
        """Yield the time that is left."""
        self._count(+1)
        try:
            yield max(self._remaining_s, 0)
        finally:
            self._count(-1)

    def _count(self, waiters: int) -> None:
        now = time.monotonic()
        if self._waiters:
            self._remaining_s -= now - self._since
        self._since = now
        self._waiters += waiters
