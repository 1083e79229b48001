"""The requests and the queries of a regression test."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from fencepost.findings.traces import EffectCall
from fencepost.races.helpers import working
from fencepost.schedules.actor import current_actor
from fencepost.schedules.executions import Inconclusive
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.execution.actors import ActorPart, Relay, SharedState
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.explanation.regression_tests.probes import (
    has_committed_all,
    has_uncommitted_writes,
    read_after,
)
from fencepost.web.scenarios.crashes import crash_points
from fencepost.web.triage.baseline import UsualAnswer, usual_answer


@dataclass(frozen=True)
class Result:
    """What a request returns as an actor, and so what ``check`` gets."""

    response: str
    """The status, and where a redirect leads. After a crash, ``crashed``."""
    is_accepted: bool = field(compare=False)
    """Whether it answers as the request does by itself. A refusal may show only in the body."""
    error: str = field(compare=False)
    """The exception with which it has failed, if any."""
    was_rolled_back: bool = field(compare=False)
    """Whether it has crashed with writes that it had not committed."""
    has_committed_all: bool = field(compare=False)
    """False if it has crashed before its last commit."""
    effects: Sequence[EffectCall] = field(compare=False, repr=False)


@dataclass(frozen=True)
class Recorded:
    """A request that has no rows to run on yet."""

    part: ActorPart


@dataclass(frozen=True)
class RequestActor:
    """An actor that serves a recorded request, in a new process each time."""

    part: ActorPart
    alone: RequestRun
    dispatcher: Dispatcher

    def __call__(self) -> Result:
        with working(for_actors=False):  # this only relays, and the replay has a sandbox of its own
            return self.dispatcher.serve(self)

    def crashes(self) -> list[RequestActor]:
        """Return a variant for each commit and each effect after which more is to come. Its process dies there."""
        points = crash_points(self.alone, self.part.replayer.recording.delivery.retry)
        return [replace(self, part=replace(self.part, crashes_after=steps)) for steps in points]

    def later(self, *, seconds: float) -> RequestActor:
        """Return a variant whose clock is ahead, so that timeouts have expired."""
        return replace(self, part=replace(self.part, delay_s=seconds))


@dataclass(frozen=True)
class Query:
    """A query of the copy. Call it without arguments to get its current value."""

    testbed: Testbed
    read: Callable[[], object]

    def __call__(self) -> object:
        with working(for_actors=False):  # the connection is Fencepost's own
            return self.read()

    def after(self, *requests: RequestActor) -> object:
        """Return the value after these requests have run one after the other. Do not call this within a race."""
        return read_after(self.testbed, [request.part for request in requests], self.read)


class Dispatcher:
    """Serves the requests of one test, in all of its races."""

    def __init__(self) -> None:
        self.obstacle: Inconclusive | None = None
        """Why a replay has given up, if one has."""
        self.requests: dict[int, RequestActor] = {}
        """The requests of the latest schedule, by actor."""
        self._shared = SharedState()
        self._known: list[RequestActor] = []
        self._answers: dict[ActorPart, UsualAnswer] = {}

    def introduce(self, request: RequestActor) -> None:
        """Learn how a new request is refused, after itself or after a known one, and how those are after it."""
        self._answers.setdefault(request.part, UsualAnswer(request.alone.outlines[0]))
        self._learn(request, after=request)
        for other in self._known:
            if other.part != request.part:
                self._learn(request, after=other)
                self._learn(other, after=request)
        self._known.append(request)

    def _learn(self, request: RequestActor, *, after: RequestActor) -> None:
        part, testbed = request.part, request.alone.testbed
        if self._answers[part].quiet_refusal is not None:
            return
        with testbed.surviving_obstacle([after.part, part]):  # the test itself may never run these two in a row
            serial = testbed.run(after.part, part)
            again = partial(testbed.run_anew, part)
            self._answers[part] = usual_answer(request.alone, again, other=after.alone, serial=serial, actor=1).literal

    def serve(self, request: RequestActor) -> Result:
        try:
            served = Relay(request.part, self._join_schedule(request)).run()
        except NotExamined as obstacle:
            self.obstacle = inconclusive(request.part.replayer.recording.endpoint, obstacle)
            raise self.obstacle from None
        steps = request.part.crashes_after if served.response is None else None
        return Result(
            response=served.outline,
            is_accepted=self._answers[replace(request.part, crashes_after=None, delay_s=0)].is_given_by(served),
            error=served.response.error if served.response and served.has_failed else "",
            was_rolled_back=steps is not None and has_uncommitted_writes(request.alone, steps),
            has_committed_all=steps is None or has_committed_all(request.alone, steps),
            effects=[effect.call for effect in served.effects],
        )

    def _join_schedule(self, request: RequestActor) -> SharedState:
        """Return the state that the actors of the current schedule share.

        Each schedule starts all of its actors, so one that has been here before begins the next schedule.
        """
        actor = current_actor()
        if actor is None:
            raise Inconclusive("a request can run only as an actor of fencepost.race(), or in Query.after()")
        if actor.number in self.requests or not self.requests:
            self._shared = SharedState()
            self.requests.clear()
        self.requests[actor.number] = request
        return self._shared


def inconclusive(endpoint: str, obstacle: NotExamined) -> Inconclusive:
    return Inconclusive(f"{endpoint} {obstacle}")
