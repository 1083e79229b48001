"""Decides which checkpoints of a test are kept until the test has ended.

One unit can have several of these roles:

candidate
    It has written, and may be examined.
follower
    It has used the tables of an earlier candidate of its test, and may show the harm of that candidate's race.
reader
    It has made a query that few units have made before, and may show the harm of a race of any test.
refusal
    It was meant to write, but was refused. It may be raced against the request that is the reason.
"""

import contextlib
from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass, field, replace

from fencepost.base.text import one_line
from fencepost.web.data.obstacles import InternalFailure, NotExamined, Unrecorded
from fencepost.web.data.options import EndpointFilter
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Results
from fencepost.web.data.traced import TracedUnit
from fencepost.web.data.units import Ending, Intent, Unit, UnitKind
from fencepost.web.data.writes import Use
from fencepost.web.recording.candidates import Candidate, Follower, features_of, path_of
from fencepost.web.recording.discovery import is_model_override
from fencepost.web.recording.traces import RequestTrace
from fencepost.web.recording.unrecorded import WRITES_LATE
from fencepost.web.replay.checkpoint import Checkpoint

MAX_KEPT = 20
"""The most requests with different features that one test keeps. Each checkpoint is a process."""
READERS_PER_QUERY = 3
"""How many requests with the same query may become readers. The first ones may be refused, or find no rows."""
MAX_REFUSALS = 4
"""The most refused requests that one test keeps."""


@dataclass(frozen=True, kw_only=True)
class EndedUnit:
    """A unit that has ended, with all that was recorded about it."""

    request: Unit
    trace: RequestTrace
    checkpoint: Checkpoint | None
    """None if the trace has an obstacle, or if the recorder only traces."""
    test: str
    is_in_fixture: bool
    invariants: tuple[str, ...]

    def traced(self) -> TracedUnit:
        """Return what the statements of this unit show."""
        request, trace = self.request, self.trace
        outcome = request.outcome or trace.failure
        is_accepted = outcome is not None and outcome.ending is Ending.ACCEPTED
        has_failed = outcome is None or (outcome.has_failed and outcome is not trace.failure)
        can_be_replayed = not has_failed and trace.obstacle is None
        writes = frozenset(trace.writes if trace.has_own_writes or not request.discovered else ())
        is_refused = trace.may_be_refused and not (is_accepted and writes)
        is_paired = not self.is_in_fixture and request.intent is not Intent.READ
        if writes:
            path = path_of(request.endpoint, request.intent, trace)
        else:  # refusals with different queries have stopped at different checks
            path = request.endpoint, trace.uses if is_refused else None
        return TracedUnit(
            test=self.test,
            endpoint=request.endpoint,
            path=path,
            writes=writes,
            tables=trace.used_tables,
            assignments=frozenset(trace.assignments),
            locks=trace.locks,
            queries=len(trace.uses),
            is_refused=is_refused,
            is_meant_to_read=request.intent is Intent.READ,
            is_discovered=request.discovered is not None,
            may_be_partner=bool(writes) and can_be_replayed and is_paired,
            may_be_reader=is_accepted and not request.discovered,
            can_be_replayed=can_be_replayed,
            is_recorded=trace.wants_snapshot,
        )


@dataclass
class Kept:
    """The units of one test whose checkpoints are alive, by role. Each candidate has its own followers."""

    candidates: list[Candidate] = field(default_factory=list)
    refusals: list[Candidate] = field(default_factory=list)
    readers: list[Follower] = field(default_factory=list)
    traced: dict[RequestTrace, TracedUnit] = field(default_factory=dict)
    """All units that have used the database and are not excluded, even if their checkpoints are closed."""

    def close(self) -> None:
        for candidate in self.candidates + self.refusals:
            candidate.close()
        for reader in self.readers:
            reader.checkpoint.close()


class Keeper:
    """Gives each unit its roles, and closes the checkpoint of a unit that has none. It is not thread-safe."""

    def __init__(
        self, endpoints: EndpointFilter | None = None, *, max_alike: int = 2, keeps_readers: bool = False
    ) -> None:
        """Keep up to ``max_alike`` candidates of one test with the same features."""
        self.endpoints = endpoints or EndpointFilter()
        self._max_alike = max_alike
        self._keeps_readers = keeps_readers
        self._kept = Kept()
        self._queries: Counter[Hashable] = Counter()
        self._seen: set[Hashable] = set()
        """The features of the earlier tests. A request that has no others is unlikely to be examined."""
        self._writes_of_callers: set[Use] = set()
        """The writes of all units that were not discovered."""

    @property
    def leaders(self) -> set[RequestTrace]:
        """The units that a unit may follow if it begins now."""
        return {each.trace for each in self._kept.candidates if not each.recording.is_discovered}

    def is_new_query(self, query: Hashable) -> bool:
        """Return whether a query would make its unit a reader."""
        return self._keeps_readers and len(self._kept.readers) < MAX_KEPT and self._queries[query] < READERS_PER_QUERY

    def add(self, unit: EndedUnit, results: Results) -> None:
        """Take over the checkpoint of a unit, and note in the results what cannot be examined."""
        request, trace, checkpoint = unit.request, unit.trace, unit.checkpoint
        if self.endpoints.excludes(request.endpoint):
            results.excluded_writes |= trace.writes
        elif not request.discovered:
            self._writes_of_callers |= trace.writes
        self._queries.update(trace.new_queries)
        if request.kind is UnitKind.REQUEST and request.intent is Intent.READ:
            results.uses_of_gets.update(use.innermost for use in trace.uses)

        is_kept = False
        if self.endpoints.admits(request.endpoint):
            if trace.uses:
                self._kept.traced[trace] = unit.traced()
            is_kept = self._keep_as_candidate(unit, results)
            if checkpoint is not None and trace.obstacle is None:
                for keep in (self._keep_as_follower, self._keep_as_reader, self._keep_as_refusal):
                    with contextlib.suppress(NotExamined):  # a run can do without these roles
                        is_kept |= keep(unit, checkpoint)
        elif trace.writes or request.is_expected_to_write:
            results.excluded.add(request.endpoint)
        if checkpoint is not None and not is_kept:
            checkpoint.close()

    def take(self) -> Kept:
        """Return what was kept since the last call. The caller must close it."""
        kept = self._kept
        self._kept = Kept()
        kept.candidates = [each.as_arrangement() if each.trace.is_arrangement else each for each in kept.candidates]
        for trace in (each for each in kept.traced if each.is_arrangement):
            kept.traced[trace] = replace(kept.traced[trace], may_be_partner=False)
        self._seen.update(feature for candidate in kept.candidates for feature in candidate.features)
        return kept

    def _keep_as_candidate(self, unit: EndedUnit, results: Results) -> bool:
        request, trace = unit.request, unit.trace
        if request.discovered and not trace.has_own_writes:
            return False
        if not trace.writes and not isinstance(trace.obstacle, InternalFailure):
            if request.is_expected_to_write:
                results.endpoint(request.endpoint).writes_sessions |= trace.writes_sessions
            return False
        result = results.endpoint(request.endpoint)
        result.writing_requests += 1
        result.writing_tests.add(one_line(unit.test))
        result.discovered = request.discovered
        if trace.bypass is not None:
            result.add_obstacle(trace.bypass)
        if not trace.wants_snapshot and trace.obstacle is None:
            return False
        try:
            candidate = self._candidate(unit)
            alike = [kept for kept in self._kept.candidates if kept.features == candidate.features]
            if sum(not kept.trace.is_arrangement for kept in alike) == self._max_alike:
                return False
            if len({candidate.features, *(kept.features for kept in self._kept.candidates)}) > MAX_KEPT:
                raise Unrecorded(f"is not among the first {MAX_KEPT} writing requests of its test")
            candidate.checkpoint.wait_until_detached()
        except NotExamined as obstacle:
            result.add_obstacle(obstacle)
            result.missed_writes |= trace.writes
            return False
        recording = replace(candidate.recording, clock=candidate.checkpoint.clock)
        self._kept.candidates.append(replace(candidate, recording=recording))
        return True

    def _keep_as_follower(self, unit: EndedUnit, checkpoint: Checkpoint) -> bool:
        request, trace, outcome = unit.request, unit.trace, unit.request.outcome
        earlier = [each for each in self._kept.candidates if each.trace in trace.earlier and not each.is_repeat]
        leaders = [candidate for candidate in earlier if candidate.wants_as_follower(request.endpoint, trace)]
        if not leaders or outcome is None or request.discovered:
            return False
        checkpoint.wait_until_detached()
        for leader in leaders:
            recording = replace(
                leader.recording,
                kind=request.kind,
                endpoint=request.endpoint,
                code=outcome.code,
                used_tables=trace.used_tables,
                redis_keys=trace.redis_keys,
                session=checkpoint.session,
            )
            leader.followers.append(Follower(recording, checkpoint))
        return True

    def _keep_as_reader(self, unit: EndedUnit, checkpoint: Checkpoint) -> bool:
        request, trace, outcome = unit.request, unit.trace, unit.request.outcome
        if not trace.new_queries or trace.orm is None or trace.snapshot is None:
            return False
        if outcome is None or outcome.ending is not Ending.ACCEPTED:
            return False
        checkpoint.wait_until_detached()
        recording = RecordedUnit(
            kind=request.kind,
            endpoint=request.endpoint,
            test=unit.test,
            code=outcome.code,
            orm=trace.orm,
            snapshot=trace.snapshot,
            written_tables=trace.written_tables,
            used_tables=trace.used_tables,
            redis_keys=trace.redis_keys,
            clock=checkpoint.clock,
            session=checkpoint.session,
        )
        self._kept.readers.append(Follower(recording, checkpoint))
        return True

    def _keep_as_refusal(self, unit: EndedUnit, checkpoint: Checkpoint) -> bool:
        """Keep a request that was refused, also with a page that shows a form again, after it has read some rows."""
        trace, outcome = unit.trace, unit.request.outcome
        if not trace.may_be_refused or outcome is None or outcome.has_failed or trace.snapshot is None:
            return False
        is_refused = outcome.ending is Ending.REFUSED or not trace.writes
        if not is_refused or len(self._kept.refusals) == MAX_REFUSALS:
            return False
        candidate = self._candidate(unit)
        checkpoint.wait_until_detached()
        recording = replace(candidate.recording, used_tables=trace.used_tables, clock=checkpoint.clock, is_refused=True)
        self._kept.refusals.append(replace(candidate, recording=recording))
        return True

    def _candidate(self, unit: EndedUnit) -> Candidate:
        request, trace, checkpoint = unit.request, unit.trace, unit.checkpoint
        if trace.obstacle is not None:
            raise trace.obstacle
        if trace.snapshot is None:  # that thread is taking it right now
            raise NotExamined(WRITES_LATE)
        assert trace.orm and checkpoint  # noqa: PT018 - or there would be an obstacle
        outcome = request.outcome or trace.failure
        if outcome is None or (outcome.has_failed and outcome is not trace.failure):
            failure = "fails with a server error" if request.kind is UnitKind.REQUEST else "raises an exception"
            raise Unrecorded(f"{failure} in its test")
        recording = RecordedUnit(
            kind=request.kind,
            endpoint=request.endpoint,
            test=unit.test,
            ordinal=trace.ordinals[0],
            ordinal_at_route=trace.ordinals[1],
            intent=request.intent,
            typed_words=request.typed_words,
            url_path=request.url_path,
            delivery=request.delivery,
            code=outcome.code,
            orm=trace.orm,
            snapshot=trace.snapshot,
            written_tables=trace.written_tables,
            redis_keys=trace.redis_keys,
            session=checkpoint.session,
            invariants=unit.invariants,
            writes=frozenset(trace.writes),
            is_discovered=request.discovered is not None,
            is_model_override=request.discovered is not None and is_model_override(request.discovered),
        )
        features = features_of(recording, trace)
        is_repeat = features <= self._seen or any(kept.features == features for kept in self._kept.candidates)
        has_caller = recording.is_discovered and all(
            any(map(use.is_part_of, self._writes_of_callers)) for use in trace.writes
        )
        return Candidate(recording, features, trace, checkpoint, unit.is_in_fixture, is_repeat, has_caller)
