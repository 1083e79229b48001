"""The service's account of its jobs: which one an examiner takes next, and what they have found.

The order is breadth first. A job is examined in stages, and the job with the fewest stages behind it goes first. So
each request gets its most promising schedules before any gets more, and no long one holds up the others.
Discovered functions come after the other units.

Invariants
----------
- A job stays with the examiner that has begun it, which has its testbed.
- Each open job keeps a fork of the test process alive. So the tests wait while the backlog is full, and memory does not
  grow with the suite. That cannot deadlock: a job stands by only for an earlier one, and the earliest never does.
- Pairs from different tests are jobs too. The ``Pool`` chooses them, and has a fixed size.
- A partner is replayed once, for its footprint. Partners take no room until a pair may need that, or until there
  are more of them than the pool would keep.
- A job with open notes waits for the readers of all tests. It takes no room, since ``chosen_notes`` is bounded.
- The retests of fixes are jobs, too. They come last, and add nothing to the findings or the coverage.
- Which jobs are chosen depends on no timing and no size in memory. ``memory.py`` says what a lack of memory does.
- Once the user's time has run out, nobody waits. A full backlog drops its least urgent job instead, and the results
  list what is left.
"""

import contextlib
import math
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import NamedTuple

from fencepost.web.data.channel import Channel
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.jobs import (
    Await,
    BacklogStatus,
    Features,
    Goal,
    IsWanted,
    Job,
    JobState,
    OpenNote,
    Review,
    features_of_pair,
    features_of_rivalry,
)
from fencepost.web.data.obstacles import Unreached, Unsuitable
from fencepost.web.data.options import Options
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Pair, Results
from fencepost.web.replay.checkpoint import branch_of, keep_branching
from fencepost.web.service.callers import leave_to_callers
from fencepost.web.service.deduplication import Deduplicator, Need
from fencepost.web.service.fixes import FixSearch
from fencepost.web.service.memory import Measurement, Pressure
from fencepost.web.service.pool import POOL_SIZE, Choice, Member, Pool
from fencepost.web.service.readers import Readers, chosen_notes
from fencepost.web.service.shares import keep_share

MAX_JOBS = 64
"""The most open jobs. Each has up to four processes with a socket each, which stays well below the usual limits."""
JOBS_PER_EXAMINER = 6
"""Enough to keep an examiner busy. More only take memory, unless a limit on the time makes breadth matter."""

PASSED_OVER = "was skipped in favor of a similar request, which then could not be examined"
NOT_REACHED = "has a request that was not reached before the run ended"
CUT_SHORT = "has a request that was not examined to the end before the run ended"


@dataclass(eq=False)
class OpenJob:
    """A job that has not finished, and how far it has got."""

    number: int
    job: Job
    checkpoints: Sequence[Channel]
    """The channels to its checkpoints, until they are passed to an examiner."""
    state: JobState = field(default_factory=JobState)
    stages: int = 0
    examiner: int | None = None
    is_running: bool = False
    is_dropped: bool = False
    review: Review | None = None
    spares: Sequence[Channel] = ()
    """The checkpoints from which its retests will branch."""

    @property
    def awaits_readers(self) -> bool:
        return bool(self.state.open_notes) and self.review is None

    @property
    def has_begun(self) -> bool:
        return self.examiner is not None

    @property
    def urgency(self) -> tuple[bool, int, bool, int]:
        """The sort key: the lowest goes first. The only stage of a pair or a partner counts as a second stage.

        So does the first stage of a discovered function, since later requests cannot join the pool before that.
        """
        job = self.job
        counts_as_second = job.is_pair or job.is_partner or (job.is_discovered and self.stages == 0)
        turn = 1 if counts_as_second else self.stages
        is_last = job.is_discovered and (job.is_pair or self.stages > 0)
        return is_last, turn, job.is_set_up or job.is_discovered, self.number

    def close_checkpoints(self) -> None:
        for checkpoint in self.checkpoints:
            checkpoint.close()
        self.checkpoints = ()


class _Holder(NamedTuple):
    """Something that keeps idle forks, and how to make it close the one that it needs least."""

    idle_forks: int
    release_one: Callable[[], None]


class Backlog:
    """The priority queue of jobs, and their results. It is thread-safe. Jobs and examiners are numbered."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._pressure = Pressure.NONE
        self._unreviewed: dict[OpenNote, str] = {}
        """The notes that could not wait for the readers for lack of memory, each with its endpoint."""
        self._wait_budget = _WaitBudget(options.max_time_s)
        self._changed = threading.Condition()
        self._deduplicator = Deduplicator()
        self._open: list[OpenJob] = []
        self._recorded = Results()
        self._closed: dict[int, Results] = {}
        self._pair_jobs: set[int] = set()
        self._passed_over: defaultdict[str, set[Hashable]] = defaultdict(set)
        """The features of the requests that were left out because others had them, by endpoint."""
        self._pool = Pool(options.max_pairs)
        self._has_pool = options.max_pairs != 0
        self._needs_partners = False
        """Whether the partners are to be replayed."""
        self._readers = Readers()
        self._fix_search = FixSearch() if options.tries_fixes else None
        self._newcomers: dict[int, Member] = {}
        """The requests that are still to join the pool, by the number of their job."""
        self._pairs_of_tests: deque[tuple[int, Pair]] = deque()
        """The pairs of one test that the pool does not know of yet, each with the number of the job before it."""
        self._have_tests_ended = False
        self._numbers = 0
        self._revision = 0

    @property
    def is_short_of_memory(self) -> bool:
        return self._pressure is not Pressure.NONE

    def add_results(self, results: Results) -> None:
        with self._changed:
            self._recorded.add(results)

    def is_wanted(self, question: IsWanted) -> bool:
        with self._changed:
            is_open = self._deduplicator.is_open(question.features)
            if not is_open and question.endpoint is not None:
                self._passed_over[question.endpoint] |= question.features
            return is_open

    def is_known(self, features: Features) -> bool:
        with self._changed:
            return self._deduplicator.is_known(features)

    def add(self, job: Job, checkpoints: Sequence[Channel]) -> None:
        with self._changed:
            if job.is_pair and not job.is_rivalry:
                self._pairs_of_tests.append((self._numbers, job.pair))
            if job.is_partner and not job.is_other_payload:
                self._deduplicator.leave_out(job.features)
                job = replace(job, features=frozenset({("partner", self._numbers)}))
            is_needless_partner = job.is_partner and not (job.joins_pool and self._has_pool)
            if is_needless_partner or self._is_pair_of_other_shard(job):
                for checkpoint in checkpoints:
                    checkpoint.close()
                return
            if job.joins_pool and checkpoints:
                own, *checkpoints = checkpoints
                self._add_newcomer(self._numbers + 1, Member(job.requests[0], own, job.is_other_payload))
            self._open_job(job, checkpoints)
            self._update()

    def add_reader(self, recording: RecordedUnit, checkpoint: Channel) -> None:
        with self._changed:
            self._readers.add(recording, checkpoint)

    def add_refusal(self, recording: RecordedUnit, checkpoint: Channel) -> None:
        """Let a refused request join the pool in its turn. It needs no job, since it leaves no footprint."""
        with self._changed:
            self._numbers += 1
            member = Member(recording, checkpoint, is_other_payload=True, footprint=Footprint())
            self._add_newcomer(self._numbers, member)
            self._update()

    def note_end_of_tests(self) -> None:
        with self._changed:
            self._have_tests_ended = True
            for open_job in list(self._open):
                if open_job.job.is_partner and not self._needs_partners:
                    self._remove(open_job)
                    self._deduplicator.withdraw(open_job.number, open_job.job.features)
            self._update()

    def take(self, examiner: int) -> OpenJob:
        """Wait for a job whose next stage this examiner is to run, or that it is to abandon. Then call ``put_back``."""
        with self._changed:
            while not (ready := [each for each in self._working if self._is_ready(each, examiner)]):
                self._changed.wait()
            if self.is_short_of_memory:  # a job grows when it begins, and frees its forks when it ends
                ready = [each for each in ready if each.has_begun] or ready
            chosen = min(ready, key=lambda each: (not each.is_dropped, each.urgency))
            assert chosen.examiner in (None, examiner), "a job stays with the examiner that has begun it"
            chosen.examiner = examiner
            chosen.is_running = True
            if chosen.review is not None:
                chosen.checkpoints = [self._readers.branch(reader) for reader in chosen.review.readers]
            return chosen

    def put_back(self, taken: OpenJob, state: JobState) -> None:
        with self._changed:
            taken.is_running = False
            if state.results.findings != taken.state.results.findings:
                self._revision += 1
            taken.state = state
            if not taken.stages:
                self._deduplicator.settle(taken.number, taken.job.features, is_examined=state.is_examined)
                if taken.number in self._newcomers:
                    self._newcomers[taken.number].footprint = state.footprint
            taken.stages += 1
            if state.is_finished or taken.is_dropped:
                self._close(taken)
            self._update()

    def wait(self, request: Await) -> BacklogStatus:
        def is_reached() -> bool:
            if request.goal is Goal.ROOM:
                return len(self._working) < self._capacity and not self._must_release_fork()
            return not self._open

        with self._changed:
            if not is_reached():
                with self._wait_budget.waiting() as remaining_s:
                    self._changed.wait_for(is_reached, min(request.timeout_s, remaining_s))
            jobs = [each for each in self._open if each.stages or self._need_for(each) is Need.NEEDED]
            return BacklogStatus(
                may_go_on=is_reached() or self._wait_budget.has_run_out,
                revision=self._revision,
                jobs=len(self._closed) + len(jobs),
                begun=len(self._closed) + sum(each.stages > 0 for each in jobs),
                finished=len(self._closed),
                fixing=self._fix_search.progress if self._fix_search else None,
            )

    def adapt_to_memory(self, measure: Callable[[], Measurement]) -> None:
        """Measure the forks, act on the result, and return when the next measurement is due."""
        with self._changed:
            had_to_release = self._must_release_fork()  # if not, the reading may include a job that ends meanwhile
        reading = measure()
        with self._changed:
            self._pressure = reading.pressure
            self._needs_partners |= self.is_short_of_memory  # only in the pool can they be released
            if had_to_release and self._must_release_fork():
                _, release_one = max(self._holders, key=lambda holder: holder.idle_forks)
                release_one()
            self._update()
            self._changed.wait_for(self._must_release_fork, reading.pause_s)

    def results(self) -> Results:
        with self._changed:
            results = Results()
            results.add(self._recorded)
            by_job = self._closed | {each.number: self._results_of(each) for each in self._open if not each.job.retest}
            for number in sorted(by_job):
                results.add(by_job[number])
            results.pairs.left_out |= self._pool.left_out
            results.is_out_of_time = bool(results.unfinished) and self._wait_budget.has_run_out
            for name, features in self._passed_over.items():
                if self._deduplicator.has_failed(frozenset(features)) and not results.endpoint(name).obstacles:
                    results.endpoint(name).add_obstacle(Unsuitable(PASSED_OVER))
                if features & self._deduplicator.left_out:
                    _count_as_unaffected(name, results)
            results.omissions.update(self._omissions())
            leave_to_callers(results)
            keep_share(results, self._options.shard, [by_job[number] for number in self._pair_jobs & by_job.keys()])
            if self._fix_search:
                results.fixes = self._fix_search.fixes
            return results

    @property
    def _working(self) -> list[OpenJob]:
        jobs = [each for each in self._open if not each.awaits_readers]
        return jobs if self._needs_partners else [each for each in jobs if not each.job.is_partner]

    @property
    def _awaiting_readers(self) -> list[OpenJob]:
        return [each for each in self._open if each.awaits_readers]

    @property
    def _capacity(self) -> int:
        """The number of working jobs at which the backlog is full."""
        examiners = self._options.processes
        if self._pressure is Pressure.EXCEEDED:
            return 1
        if self._pressure is Pressure.TIGHT:
            return examiners
        has_time_limit = math.isfinite(self._options.max_time_s)
        wanted = MAX_JOBS if has_time_limit else min(MAX_JOBS, JOBS_PER_EXAMINER * examiners)
        return max(wanted, 2 * examiners)

    @property
    def _holders(self) -> list[_Holder]:
        holders = [
            _Holder(each.idle_forks, each.release_one) for each in (self._pool, self._readers, self._fix_search) if each
        ]
        return [*holders, _Holder(len(self._awaiting_readers), self._give_up_review)]

    def _must_release_fork(self) -> bool:
        """Return whether memory is short, and waiting for jobs cannot help. After the tests, no idle fork grows."""
        if self._have_tests_ended or not self.is_short_of_memory:
            return False
        may_wait = bool(self._working) and not self._wait_budget.has_run_out
        return not may_wait and any(holder.idle_forks for holder in self._holders)

    def _give_up_review(self) -> None:
        """Let the job with the least promising notes end without readers."""
        open_job = max(self._awaiting_readers, key=lambda each: min(each.state.open_notes))
        self._unreviewed |= dict.fromkeys(open_job.state.open_notes, open_job.job.endpoint)
        open_job.review = Review()

    def _omissions(self) -> Iterator[str]:
        for endpoint in self._readers.missed:
            yield f"the reader {endpoint}"
        for endpoint in self._unreviewed.values():
            yield f"the readers for a note at {endpoint}"
        for endpoint in self._fix_search.released if self._fix_search else ():
            yield f"the search for fixes at {endpoint}"

    def _add_newcomer(self, number: int, member: Member) -> None:
        self._newcomers[number] = member
        is_overfull = len(self._newcomers) > POOL_SIZE
        self._needs_partners |= is_overfull or not member.recording.is_partner

    def _open_job(self, job: Job, checkpoints: Sequence[Channel]) -> None:
        self._numbers += 1
        self._deduplicator.add(self._numbers, job.features)
        if job.is_pair:
            self._pair_jobs.add(self._numbers)
        spares = checkpoints if self._fix_search and not job.retest else ()
        for spare in spares:
            keep_branching(spare)
        self._open.append(OpenJob(self._numbers, job, list(map(branch_of, spares)) or checkpoints, spares=spares))

    def _update(self) -> None:
        self._remove_redundant()
        self._admit_newcomers()
        self._plan_reviews()
        if self._wait_budget.has_run_out:
            self._make_room()
        else:
            self._plan_retests()
        assert not self._open or self._need_for(self._open[0]) is not Need.STANDING_BY, "the earliest job never waits"
        self._changed.notify_all()

    def _admit_newcomers(self) -> None:
        """Open a job for each pair that the pool chooses now.

        The requests join the pool in the order of their jobs, each once its first stage has ended.
        """
        unbegun = {each.number for each in self._open if not each.stages}
        for number in list(takewhile(lambda number: number not in unbegun, self._newcomers)):
            self._exclude_pairs_before(number)
            member = self._newcomers.pop(number)
            if member.footprint is None:
                member.checkpoint.close()
                continue
            for rivals, column in self._pool.rivals_of(member):
                features = features_of_rivalry(member.recording.endpoint, column)
                if self._deduplicator.is_open(features):
                    self._open_pair(rivals, features)
            for choice in self._pool.add(member):
                self._open_pair(choice)
        if self._have_tests_ended and not self._newcomers:
            self._exclude_pairs_before(self._numbers + 1)
            for choice in self._pool.drain():
                self._open_pair(choice)

    def _exclude_pairs_before(self, number: int) -> None:
        """Tell the pool of no later pair. Its choice would then depend on how far the tests are ahead."""
        while self._pairs_of_tests and self._pairs_of_tests[0][0] < number:
            _, pair = self._pairs_of_tests.popleft()
            self._pool.exclude(pair)

    def _open_pair(self, members: Choice, rivalry: Features | None = None) -> None:
        requests = [member.recording for member in members]
        job = Job(
            requests=requests,
            features=rivalry or frozenset({("from the pool", features_of_pair(*requests))}),
            is_from_pool=True,
            is_rivalry=rivalry is not None,
        )
        if job.is_partner or self._is_pair_of_other_shard(job):
            self._deduplicator.leave_out(job.features)
        elif any(member.is_released for member in members):
            self._deduplicator.leave_out(job.features)
            self._recorded.omissions.add(f"the pair {' with '.join(request.endpoint for request in requests)}")
        else:
            self._open_job(job, [branch_of(member.checkpoint) for member in members])

    def _is_pair_of_other_shard(self, job: Job) -> bool:
        return job.is_pair and not self._options.shard.owns(*job.pair)

    def _plan_reviews(self) -> None:
        """Let the jobs go on whose notes are left out, and the others once no reader and no note can come any more."""
        waiting = self._awaiting_readers
        chosen = chosen_notes([*self._unreviewed, *(note for each in waiting for note in each.state.open_notes)])
        self._unreviewed = {note: endpoint for note, endpoint in self._unreviewed.items() if note in chosen}
        is_final = self._have_tests_ended and not self._working
        for open_job in waiting:
            notes = [note for note in open_job.state.open_notes if note in chosen]
            if is_final or not notes:
                open_job.review = self._readers.review_of(notes, open_job.job.requests[0])

    def _plan_retests(self) -> None:
        if self._fix_search and self._have_tests_ended and not self._open:
            for job, checkpoints in self._fix_search.next_batch(self.results().findings):
                self._open_job(job, checkpoints)

    def _need_for(self, open_job: OpenJob) -> Need:
        return self._deduplicator.need_for(open_job.number, open_job.job.features)

    def _is_ready(self, open_job: OpenJob, examiner: int) -> bool:
        if open_job.has_begun:
            return open_job.examiner == examiner and not open_job.is_running
        if self._pressure is Pressure.EXCEEDED and any(each.has_begun for each in self._working):
            return False
        return self._need_for(open_job) is Need.NEEDED

    def _remove_redundant(self) -> None:
        for open_job in list(self._open):
            if not open_job.has_begun and self._need_for(open_job) is Need.REDUNDANT:
                self._remove(open_job)
                if not (open_job.job.is_pair or open_job.job.is_survey):
                    self._passed_over[open_job.job.endpoint] |= open_job.job.features

    def _make_room(self) -> None:
        """Drop the least urgent jobs until the backlog is no longer full.

        The examiner of a job that has begun must be told, so that job is closed when it is put back.
        """
        capacity = max(self._capacity, 2 * self._options.processes)  # a job that is running cannot be dropped
        while len(kept := [each for each in self._working if not each.is_dropped]) >= capacity:
            idle = [each for each in kept if not each.is_running]
            dropped = max(idle, key=lambda each: (self._need_for(each) is Need.STANDING_BY, each.urgency))
            dropped.is_dropped = True
            if not dropped.has_begun:
                self._close(dropped)
                self._deduplicator.withdraw(dropped.number, dropped.job.features)

    def _close(self, open_job: OpenJob) -> None:
        if not open_job.job.retest:
            self._closed[open_job.number] = self._results_of(open_job)
        self._remove(open_job)

    def _remove(self, open_job: OpenJob) -> None:
        self._open.remove(open_job)
        open_job.close_checkpoints()
        if self._fix_search:
            self._fix_search.note_end(open_job.job, open_job.spares, open_job.state)

    def _results_of(self, open_job: OpenJob) -> Results:
        results = Results()
        results.add(open_job.state.results)
        if open_job.state.is_finished or not (open_job.stages or self._need_for(open_job) is Need.NEEDED):
            return results
        if open_job.job.is_from_pool or open_job.job.is_rivalry:
            results.pairs.left_out.add(open_job.job.pair)
        elif not open_job.job.is_survey:
            results.unfinished = 1
            obstacle = Unsuitable(CUT_SHORT) if open_job.stages or open_job.job.is_pair else Unreached(NOT_REACHED)
            results.endpoint(open_job.job.endpoint).add_obstacle(obstacle)
        return results


def _count_as_unaffected(name: str, results: Results) -> None:
    """Take an endpoint out of the results if partners have stood in for all of its requests."""
    results.edits.unaffected.add(name)
    endpoint = results.endpoints.get(name)
    if endpoint and not (endpoint.is_examined or endpoint.obstacles):
        del results.endpoints[name]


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
