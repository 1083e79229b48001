"""The fixture ``fencepost_replay``, which turns the requests of another test into actors for ``fencepost.race``."""

import contextlib
import warnings
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from fencepost.backends.database import Seed
from fencepost.races.current import using
from fencepost.races.public import RaceWarning
from fencepost.schedules.actor import current_actor
from fencepost.schedules.executions import Inconclusive
from fencepost.traces import EffectCall
from fencepost.web.examination.actors import Part, Relay, SharedState
from fencepost.web.examination.copies import Copies, Copy
from fencepost.web.examination.crashes import crash_points
from fencepost.web.examination.replayer import Replayer
from fencepost.web.examination.stage import Run, Stage
from fencepost.web.examination.staging import obstacle_of, usual_stage
from fencepost.web.options import Options
from fencepost.web.orms.base import Address
from fencepost.web.recording.recorder import Candidate
from fencepost.web.records import NotExamined
from fencepost.web.regression.contests import contest_again
from fencepost.web.regression.measures import (
    count_effects,
    has_committed_all,
    has_uncommitted_writes,
    read_after,
    value_of,
)
from fencepost.web.replay.checkpoint import Checkpoint
from fencepost.web.replay.messages import Target
from fencepost.web.results import Results, Scenario


@dataclass(frozen=True, kw_only=True)
class OriginalRun:
    """What the test that makes the requests has done."""

    test: str
    candidates: Sequence[Candidate]
    results: Results
    failure: str | None
    skip_reason: str | None


@dataclass(frozen=True)
class Workspace:
    copies: Copies
    scratch: str
    """The only directory that replays may write."""


@dataclass(frozen=True)
class Result:
    """What a request returns as an actor, and so what ``check`` gets."""

    response: str
    """The status, and where a redirect leads. After a crash, ``crashed``."""
    is_accepted: bool = field(compare=False)
    """Whether that is the response which the request gets by itself."""
    was_rolled_back: bool = field(compare=False)
    """Whether it has crashed with writes that it had not committed."""
    has_committed_all: bool = field(compare=False)
    """False if it has crashed before its last commit."""
    effects: Sequence[EffectCall] = field(compare=False, repr=False)


@dataclass(frozen=True)
class Request:
    """An actor that serves a recorded request, in a new process each time."""

    part: Part
    alone: Run
    serve: Callable[["Request"], Result]

    def __call__(self) -> Result:
        return self.serve(self)

    def crashes(self) -> list["Request"]:
        """Return a variant for each commit and each effect after which more is to come. Its process dies there."""
        return [replace(self, part=replace(self.part, crashes_after=steps)) for steps in crash_points(self.alone)]

    def later(self, *, seconds: float) -> "Request":
        """Return a variant whose clock is ahead, so that timeouts have expired."""
        return replace(self, part=replace(self.part, delay_s=seconds))


@dataclass(frozen=True)
class Query:
    """Call it to read the copy as it is now."""

    stage: Stage
    read: Callable[[], object]

    def __call__(self) -> object:
        return self.read()

    def after(self, *requests: Request) -> object:
        """Return the value after these requests have run one after the other. Do not call this within a race."""
        return read_after(self.stage, [request.part for request in requests], self.read)


class Replay:
    """The copy of the database is that of ``fencepost.race`` from the first call of ``request`` on."""

    def __init__(self, original: OriginalRun, workspace: Workspace, options: Options) -> None:
        self.obstacle: Inconclusive | None = None
        """Why a replay has given up, if one has."""
        self._original = original
        self._workspace = workspace
        self._options = options
        self._replayers: dict[Checkpoint, Replayer] = {}
        self._staged: tuple[Copy, Stage] | None = None
        self._usual_effects: set[str] = set()
        self._shared = SharedState()
        self._actors_seen: set[int] = set()
        self._resources = contextlib.ExitStack()

    def close(self) -> None:
        self._resources.close()

    def request(self, endpoint: str, *, status: int, ordinal: int = 1, scarce: str | None = None) -> Request:
        """Return a request of the original test. The copy has the rows which the first of these requests found there.

        Args:
            endpoint: The method and the route, as ``pytest --fencepost`` prints them.
            status: What the request must get by itself. A request that is refused would pass any race.
            ordinal: Its number among the requests to that endpoint, from 1.
            scarce: A ``table.column`` with a stock or a limit, which is set so that it is enough for only one request.
        """
        __tracebackhide__ = True
        with self._giving_up(endpoint):
            part = self._part(endpoint, status, ordinal)
            if scarce is not None:
                return self._begin_contest(part, Scenario.DOUBLE_SUBMIT, scarce)[0]
            if self._staged is None:
                return self._begin(part)
            copy, stage = self._staged
            part.replayer.prepare(self._target(part, copy.address))
            alone = stage.run(part)
            if obstacle := obstacle_of(alone, part):
                raise obstacle
            return self._request(part, alone)

    def two_users(self, endpoint: str, *, status: int, ordinal: int = 1, scarce: str | None = None) -> list[Request]:
        """Like ``request``, but also return the same request as a copy of its user makes it."""
        __tracebackhide__ = True
        with self._giving_up(endpoint):
            return self._begin_contest(self._part(endpoint, status, ordinal), Scenario.TWO_USERS, scarce)

    def query(self, sql: str) -> Query:
        """Return a query of the copy. Its value is a list of rows, unless there is just one row or one column."""
        copy, stage = self._require_stage()
        return Query(stage, lambda: value_of(copy.query(sql)))

    def has_changed(self, sql: str) -> Query:
        """Like ``query``, but the value is whether the result differs from the one before any request."""
        query = self.query(sql)
        before = query()
        return Query(query.stage, lambda: query() != before)

    def count_effects(self, name: str, *results: Result) -> int:
        """Count the mails, tasks or outgoing calls of this name. Those with the same idempotency key count as one."""
        if name not in self._usual_effects:  # it may have been renamed, but also replaced by an outbox
            warnings.warn(f"no request has the effect {name!r} when it runs by itself", RaceWarning, stacklevel=2)
        return count_effects(name, [result.effects for result in results])

    def _candidate(self, endpoint: str, status: int, ordinal: int) -> Candidate:
        original = self._original
        for candidate in original.candidates:
            recording = candidate.recording
            if (recording.endpoint, recording.ordinal) != (endpoint, ordinal):
                continue
            if recording.status != status:
                raise NotExamined(f"responds {recording.status} in {original.test}, not {status}")
            return candidate
        if original.failure:
            raise NotExamined(f"cannot be replayed, because {original.test} fails:\n\n{original.failure}")
        if obstacles := original.results.endpoint(endpoint).obstacles:
            raise obstacles[0]
        made = [f"{each.recording.endpoint} (ordinal={each.recording.ordinal})" for each in original.candidates]
        raise NotExamined(
            f"(ordinal={ordinal}) is not among the writing requests of {original.test}: {', '.join(made) or 'none'}"
        )

    def _part(self, endpoint: str, status: int, ordinal: int) -> Part:
        candidate = self._candidate(endpoint, status, ordinal)
        checkpoint = candidate.checkpoint
        if checkpoint not in self._replayers:
            self._replayers[checkpoint] = Replayer(candidate.recording, checkpoint.release())
        return Part(self._replayers[checkpoint])

    def _target(self, part: Part, address: Address) -> Target:
        options = self._options
        return Target(part.replayer.recording.orm, address, options.settings, self._workspace.scratch, options.effects)

    def _copy_for(self, part: Part) -> Copy:
        replayer = part.replayer
        copy = self._workspace.copies.copy_for(
            replayer.recording.snapshot, lambda address: replayer.create_tables(self._target(part, address))
        )
        replayer.prepare(self._target(part, copy.address))
        return copy

    def _begin(self, part: Part) -> Request:
        copy = self._copy_for(part)
        stage, once = self._resources.enter_context(usual_stage(copy, part))
        self._hand_to_race(copy, stage)
        return self._request(part, once)

    def _begin_contest(self, part: Part, scenario: Scenario, scarce: str | None) -> list[Request]:
        if self._staged is not None:
            raise Inconclusive("two_users() and scarce= change the rows, so they must come before any other request")
        copy = self._copy_for(part)
        with usual_stage(copy, part) as (_, once):
            pass
        staged = self._resources.enter_context(contest_again(copy, part, once, scenario, scarce))
        self._hand_to_race(copy, staged.stage)
        return [self._request(each, alone) for each, alone in zip(staged.parts, staged.alone, strict=True)]

    def _request(self, part: Part, alone: Run) -> Request:
        self._usual_effects.update(call.name for call in alone.effect_calls[0])
        return Request(part, alone, self._serve)

    def _hand_to_race(self, copy: Copy, stage: Stage) -> None:
        self._resources.enter_context(using(_Staged(stage)))
        self._staged = copy, stage

    def _require_stage(self) -> tuple[Copy, Stage]:
        if self._staged is None:
            raise Inconclusive("there is no database yet: call fencepost_replay.request() first")
        return self._staged

    def _serve(self, request: Request) -> Result:
        with self._giving_up(request.part.replayer.recording.endpoint):
            served = Relay(request.part, self._shared_state()).run()
        steps = request.part.crashes_after if served.response is None else None
        return Result(
            response=served.outline,
            is_accepted=served.outline == request.alone.outlines[0],
            was_rolled_back=steps is not None and has_uncommitted_writes(request.alone, steps),
            has_committed_all=steps is None or has_committed_all(request.alone, steps),
            effects=[effect.call for effect in served.effects],
        )

    def _shared_state(self) -> SharedState:
        """Each schedule starts all of its actors, so one that has been here before begins the next schedule."""
        actor = current_actor()
        if actor is None:
            raise Inconclusive("a request can run only as an actor of fencepost.race(), or in Query.after()")
        if actor.number in self._actors_seen or not self._actors_seen:
            self._shared = SharedState()
            self._actors_seen.clear()
        self._actors_seen.add(actor.number)
        return self._shared

    @contextlib.contextmanager
    def _giving_up(self, endpoint: str) -> Iterator[None]:
        try:
            yield
        except NotExamined as obstacle:
            self.obstacle = Inconclusive(f"{endpoint} {obstacle}")
            raise self.obstacle from None


@dataclass(frozen=True)
class _Staged:
    """Implements ``Database`` for a copy whose seed has been read already."""

    stage: Stage

    def seed(self) -> contextlib.AbstractContextManager[Seed]:
        return contextlib.nullcontext(self.stage.seed)
