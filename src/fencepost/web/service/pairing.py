"""Feeds the pool with the requests of the tests, and adds a job for each pair that the pool chooses.

A request can join the pool only with its footprint, and the examiners find the footprints in any order. But the choice
of pairs must not depend on timing. So whatever the pool is to learn waits in one line, in the order of the tests. If
requests A and B arrive, and the first stage of B ends first, B waits in that line until A has joined.
"""

from collections import deque
from typing import NamedTuple

from fencepost.web.data.channel import Channel
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.jobs import (
    Features,
    ReplayJob,
    features_of_pair,
    features_of_rivalry,
)
from fencepost.web.data.options import Options
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Pair, Results
from fencepost.web.replay.checkpoint import branch_of
from fencepost.web.service.backlog import Backlog, OpenJob
from fencepost.web.service.pool import POOL_SIZE, Choice, Member, Pool


class _Newcomer(NamedTuple):
    """A request that is still to join the pool."""

    recording: RecordedUnit
    checkpoint: Channel
    open_job: OpenJob | None
    """The job that finds its footprint. A refused request needs none, since it changes nothing."""


class PairPlanner:
    """The pool, and the line in front of it."""

    def __init__(self, backlog: Backlog, options: Options) -> None:
        self.pool = Pool(options.max_pairs, None if options.focus is None else options.is_in_focus)
        self._backlog = backlog
        self._options = options
        self._line: deque[_Newcomer | Pair] = deque()
        """The newcomers, and the pairs within one test, which have their jobs already and must not be chosen again."""
        self._omissions: set[str] = set()

    def offer(self, recording: RecordedUnit, checkpoint: Channel, open_job: OpenJob | None = None) -> None:
        """Take over the checkpoint of a request, and let the request join the pool in its turn."""
        self._line.append(_Newcomer(recording, checkpoint, open_job))
        # Two partners are never raced, so their footprints can wait for an affected request. But the line keeps a fork
        # for each partner, and must not grow larger than the pool.
        is_overfull = sum(isinstance(each, _Newcomer) for each in self._line) > POOL_SIZE
        if is_overfull or not recording.is_partner:
            self._backlog.replays_partners = True

    def exclude(self, pair: Pair) -> None:
        self._line.append(pair)

    def plan(self, *, have_tests_ended: bool) -> None:
        """Advance the line as far as the footprints are known, and add the jobs of the pairs that are chosen."""
        while self._line and not self._awaits_footprint(self._line[0]):
            first = self._line.popleft()
            if isinstance(first, _Newcomer):
                self._admit(first)
            else:
                self.pool.exclude(first)
        if have_tests_ended and not self._line:
            for choice in self.pool.drain():
                self._add_job(choice)

    def report_to(self, results: Results) -> None:
        results.pairs.left_out |= self.pool.left_out
        results.omissions |= self._omissions

    def _awaits_footprint(self, entry: _Newcomer | Pair) -> bool:
        if not isinstance(entry, _Newcomer) or entry.open_job is None:
            return False
        return not entry.open_job.stages and entry.open_job in self._backlog.open

    def _admit(self, newcomer: _Newcomer) -> None:
        recording, checkpoint, open_job = newcomer
        footprint = open_job.state.footprint if open_job else Footprint()
        if footprint is None or not self._options.is_in_focus([recording]):  # the job may have failed, or be redundant
            checkpoint.close()
            return
        is_other_payload = open_job is None or open_job.job.is_other_payload
        member = Member(recording, checkpoint, is_other_payload, footprint)
        for rivals, column in self.pool.rivals_of(member):
            features = features_of_rivalry(recording.endpoint, column)
            is_in_focus = self._options.is_in_focus([each.recording for each in rivals])
            if is_in_focus and self._backlog.deduplicator.is_open(features):
                self._add_job(rivals, features)
        for choice in self.pool.add(member):
            self._add_job(choice)

    def _add_job(self, members: Choice, rivalry: Features | None = None) -> None:
        """Queue a pair. If this run cannot race the pair, no other pair may take its place."""
        requests = [member.recording for member in members]
        job = ReplayJob(
            requests=requests,
            features=rivalry or frozenset({("from the pool", features_of_pair(*requests))}),
            is_from_pool=True,
            is_rivalry=rivalry is not None,
        )
        if job.is_partner or not self._options.shard.owns(*job.pair):
            self._backlog.deduplicator.leave_out(job.features)
        elif any(member.is_released for member in members):
            self._backlog.deduplicator.leave_out(job.features)
            self._omissions.add(f"the pair {' with '.join(request.endpoint for request in requests)}")
        else:
            self._backlog.add(job, [branch_of(member.checkpoint) for member in members])
