"""The fixture ``fencepost_replay``, which turns the requests of another test into actors for ``fencepost.race``."""

import contextlib
import warnings
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from fencepost.base.verdicts import Verdict, Weight, verdict_of
from fencepost.findings import styles
from fencepost.findings.layout import Remark, diagnostic_lines, help_remark
from fencepost.races.current import using
from fencepost.races.public import RaceWarning
from fencepost.schedules.actor import current_actor
from fencepost.schedules.executions import Inconclusive
from fencepost.storage.database import Seed
from fencepost.web.data.findings import Finding
from fencepost.web.data.obstacles import NotExamined, Unsuitable
from fencepost.web.data.recordings import WITH_ERRORS, without_operation
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.execution.actors import ActorPart, Relay, SharedState
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import obstacle_of, usual_testbed
from fencepost.web.execution.replayer import Replayer, Workspace
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.explanation.diagnostics import explain_early_start
from fencepost.web.explanation.regression_tests.known import name_of_error, speaks_against_fix
from fencepost.web.explanation.regression_tests.layout import quoted
from fencepost.web.explanation.regression_tests.probes import count_effects, value_of
from fencepost.web.recording.candidates import Candidate, Follower
from fencepost.web.regression.actors import Dispatcher, Query, Recorded, RequestActor, Result, inconclusive
from fencepost.web.regression.originals import OriginalRun
from fencepost.web.regression.reexamination import reexamine
from fencepost.web.replay.checkpoint import Checkpoint
from fencepost.web.scenarios.early_starts import early_tasks, start_early
from fencepost.web.scenarios.pairs.staging import staged
from fencepost.web.scenarios.rivals.recreation import contention_again
from fencepost.web.scenarios.rivals.rival import RivalKind


class Acceptance(Protocol):
    """What the file of accepted findings makes of some results."""

    def accepts(self, finding: Finding) -> bool: ...

    def blocked_endpoints(self) -> dict[str, EndpointResult]: ...


class ReplayFixture:
    """The requests that the original test has made, and a copy of its database.

    Call ``request``, ``two_users``, ``rivals`` or ``pair`` first. Then ``fencepost.race`` and the queries work on
    the copy.
    """

    def __init__(
        self, originals: Sequence[OriginalRun], workspace: Workspace, acceptance_of: Callable[[Results], Acceptance]
    ) -> None:
        self.dispatcher = Dispatcher()
        self._original = originals[0]
        self._originals = {original.test: original for original in originals}
        self._workspace = workspace
        self._acceptance_of = acceptance_of
        self._replayers: dict[Checkpoint, Replayer] = {}
        self._prepared: tuple[Copy, Testbed] | None = None
        self._usual_effects: set[str] = set()
        self._actor_type = RequestActor
        self._resources = contextlib.ExitStack()
        self._testbed_context = contextlib.ExitStack()

    def close(self) -> None:
        with self._resources:
            self._testbed_context.close()

    def request(
        self, endpoint: str, *, status: int | None = None, ordinal: int = 1, scarce: str | None = None
    ) -> RequestActor:
        """Return a request of the original test. The first call fills the copy with the rows that its request found.

        Args:
            endpoint: The method, the route and any operation, as ``pytest --fencepost`` prints them. Without the
                operation, it stands for all requests to the route. It may also be a task, a command or a function.
            status: The status that a request must get by itself. One that is refused would pass any race.
            ordinal: Its number among the requests to that endpoint, from 1.
            scarce: A ``table.column`` with a stock, a limit or a counter, or a table whose rows count toward a limit.
                It is set or filled so that there is enough for only one request.
        """
        __tracebackhide__ = True
        try:
            part = self._part(endpoint, status, ordinal)
            if scarce is not None:
                return self._begin_contention(part, None, scarce)[0]
            return self._begin(part) if self._prepared is None else self._join(part)
        except NotExamined as obstacle:
            raise inconclusive(endpoint, obstacle) from None

    def two_users(
        self, endpoint: str, *, status: int, ordinal: int = 1, scarce: str | None = None
    ) -> list[RequestActor]:
        """Like ``request``, but return two actors: the request of the test's user, and that of a copy of the user."""
        __tracebackhide__ = True
        return self.rivals(endpoint, kind=RivalKind.USER, status=status, ordinal=ordinal, scarce=scarce)

    def rivals(
        self, endpoint: str, *, kind: str, status: int | None = None, ordinal: int = 1, scarce: str | None = None
    ) -> list[RequestActor]:
        """Like ``request``, but return two actors: the request of the test, and one that is made up from it.

        ``kind`` says how the second one differs: ``sibling``, ``fresh-key``, ``shared-name``, ``reversed-list``,
        ``user`` or ``user-with-fresh-key``.
        """
        __tracebackhide__ = True
        if kind not in list(RivalKind):
            raise Inconclusive(f"there is no rival of the kind {kind!r}; choose one of {', '.join(RivalKind)}")
        try:
            return self._begin_contention(self._part(endpoint, status, ordinal), RivalKind(kind), scarce)
        except NotExamined as obstacle:
            raise inconclusive(endpoint, obstacle) from None

    def recorded(
        self,
        endpoint: str,
        *,
        status: int | None = None,
        ordinal: int = 1,
        test: str | None = None,
        refused: bool = False,
    ) -> Recorded:
        """Return an argument for ``pair``.

        ``test`` is one of those in the marker, and by default the first. With ``refused``, the request is one that
        this test saw refused, and that works on the rows of the other request.
        """
        __tracebackhide__ = True
        original = self._originals.get(test or self._original.test)
        if original is None:
            raise Inconclusive(f"add {test} to the arguments of @pytest.mark.fencepost_replay")
        try:
            candidate = original.candidate(
                endpoint, None if status is None else str(status), ordinal, is_refused=refused
            )
            return Recorded(self._part_of(candidate))
        except NotExamined as obstacle:
            raise inconclusive(endpoint, obstacle) from None

    def pair(self, first: Recorded, second: Recorded) -> list[RequestActor]:
        """Return two actors from two results of ``recorded``, and fill the copy with rows on which both work."""
        __tracebackhide__ = True
        if self._prepared is not None:
            raise Inconclusive("pair() chooses the rows, so it must come before any other request")
        try:
            copy = self._copy_for(first.part)
            self._workspace.prepare(second.part.replayer, copy)
            declarations = self._workspace.options.declarations
            pair = self._testbed_context.enter_context(staged(copy, [first.part, second.part], declarations))
        except NotExamined as obstacle:
            raise Inconclusive(f"the two requests cannot be staged: {obstacle}") from None
        self._hand_to_race(copy, pair.testbed)
        return [self._request(part, alone) for part, alone in zip(pair.parts, pair.alone, strict=True)]

    def check_early_start(self, request: RequestActor, task: str) -> None:
        """Fail if it does harm that a worker starts this task as soon as the request has enqueued it."""
        __tracebackhide__ = True
        recording = request.part.replayer.recording
        if not any(effect.task and effect.task.name == task for effect in request.alone.results[0].effects):
            warnings.warn(f"{recording.endpoint} does not enqueue {task} without a delay", RaceWarning, stacklevel=2)
        for early in early_tasks(request.alone):
            try:
                race = start_early(request.part, request.alone, early).race if early.queued.name == task else None
            except NotExamined as obstacle:
                raise inconclusive(f"the task {task}", obstacle) from None
            if race is not None and race.harm.is_error:
                diagnostic = explain_early_start(race, early, recording).diagnostic
                raise AssertionError(styles.plain(diagnostic_lines(diagnostic, remarks=[help_remark(diagnostic)])))

    def examine(self, *, known: Collection[str] = ()) -> None:
        """Take the requests of this test through the scenarios of ``pytest --fencepost``, and fail on a new error.

        An unhandled exception counts as an error, and so does a deadlock with another request of the original test.
        An accepted finding does not. An obstacle that would keep the plugin from passing raises ``Inconclusive``. Call
        this last, since it replaces the rows of the copy.

        Args:
            known: The errors to tolerate: ``race on X``, ``crash on X``, ``exception on X`` or
                ``exception on X in a pair``, where X is a table or an effect.
        """
        __tracebackhide__ = True
        results = self._reexamine()
        acceptance = self._acceptance_of(results)
        errors = [each for each in results.findings if speaks_against_fix(each) and not acceptance.accepts(each)]
        breaches = [finding for finding in errors if name_of_error(finding) not in known]
        gaps = [(name, each) for name, result in acceptance.blocked_endpoints().items() for each in result.obstacles]
        verdict = verdict_of([*(Weight.BREACH for _ in breaches), *(Weight.GAP for _ in gaps)])
        if verdict is Verdict.INVALID:
            raise _new_error(breaches[0])
        if verdict is Verdict.UNKNOWN:
            endpoint, obstacle = gaps[0]
            remedies = filter(None, [obstacle.remedy, "`pytest --fencepost --fencepost-accept` accepts an obstacle"])
            raise Inconclusive("; ".join([f"{endpoint} {obstacle.text}", *remedies]))
        for endpoint, result in results.endpoints.items():
            for obstacle in result.obstacles:
                if not isinstance(obstacle, Unsuitable):
                    warnings.warn(f"{endpoint} {obstacle}", RaceWarning, stacklevel=2)

    def query(self, sql: str) -> Query:
        """Return a query of the copy. Its value is a list of rows, unless there is just one row or one column."""
        copy, testbed = self._require_testbed()
        return Query(testbed, lambda: value_of(copy.query(sql)))

    def has_changed(self, sql: str) -> Query:
        """Like ``query``, but the value is whether the result differs from the one before any request."""
        query = self.query(sql)
        before = query()
        return Query(query.testbed, lambda: query() != before)

    def violation(self, name: str) -> Query:
        """Like ``query``, but the value is how one of your invariants fails, or None if it holds."""
        _, testbed = self._require_testbed()
        replayer = next(iter(self._replayers.values()))
        if name not in replayer.recording.invariants:
            raise Inconclusive(f"no invariant named {name!r} applies to {self._original.test}")

        def read() -> str | None:
            if current_actor() is None:
                raise Inconclusive("an invariant can be read only in the check of a race, or with Query.after()")
            return Relay(ActorPart(replayer, checks_invariants=True), SharedState()).run().violations.get(name)

        return Query(testbed, read)

    def count_effects(self, name: str, *results: Result) -> int:
        """Count the mails, tasks or outgoing calls of this name. Those with the same idempotency key count as one."""
        if name not in self._usual_effects:  # it may have been renamed, but also replaced by an outbox
            warnings.warn(f"no request has the effect {name!r} when it runs by itself", RaceWarning, stacklevel=2)
        return count_effects(name, [result.effects for result in results])

    def _reexamine(self) -> Results:
        self._require_testbed()
        self._testbed_context.close()
        self._prepared = None
        requests = {}
        others = []
        for original in self._originals.values():
            for candidate in original.candidates:
                if replayer := self._replayers.get(candidate.checkpoint):
                    requests[replayer] = [self._new_replayer(follower) for follower in candidate.followers]
                elif self._workspace.options.endpoints.admits(candidate.recording.endpoint):
                    others.append(self._new_replayer(candidate))
        return reexamine(self._workspace, requests, others)

    def _new_replayer(self, request: Candidate | Follower) -> Replayer:
        replayer = Replayer(request.recording, request.checkpoint.branch())
        self._resources.callback(replayer.close)
        return replayer

    def _candidate(self, endpoint: str, status: int | None, ordinal: int) -> Candidate:
        code = None if status is None else str(status)
        for candidate in self._original.candidates:
            recording = candidate.recording
            if (without_operation(recording.endpoint), recording.ordinal_at_route) == (endpoint, ordinal):
                if recording.endpoint != endpoint:
                    self._actor_type = _RequestByRoute
                return self._original.candidate(recording.endpoint, code, recording.ordinal)
        return self._original.candidate(endpoint, code, ordinal)

    def _part(self, endpoint: str, status: int | None, ordinal: int) -> ActorPart:
        return self._part_of(self._candidate(endpoint, status, ordinal))

    def _part_of(self, candidate: Candidate) -> ActorPart:
        checkpoint = candidate.checkpoint
        if checkpoint not in self._replayers:
            self._replayers[checkpoint] = self._new_replayer(candidate)
        return ActorPart(self._replayers[checkpoint])

    def _copy_for(self, part: ActorPart) -> Copy:
        copy = self._workspace.copy_for(part.replayer)
        self._workspace.prepare(part.replayer, copy)
        return copy

    def _begin(self, part: ActorPart) -> RequestActor:
        copy = self._copy_for(part)
        testbed, once = self._testbed_context.enter_context(
            usual_testbed(copy, part, self._workspace.options.declarations)
        )
        self._hand_to_race(copy, testbed)
        return self._request(part, once)

    def _join(self, part: ActorPart) -> RequestActor:
        copy, testbed = self._require_testbed()
        self._workspace.prepare(part.replayer, copy)
        alone = testbed.run(part)
        if obstacle := obstacle_of(alone, part):
            raise obstacle
        return self._request(part, alone)

    def _begin_contention(self, part: ActorPart, kind: RivalKind | None, scarce: str | None) -> list[RequestActor]:
        if self._prepared is not None:
            raise Inconclusive("two_users(), rivals() and scarce= change the rows, so they must come first")
        copy = self._copy_for(part)
        with usual_testbed(copy, part, self._workspace.options.declarations) as (_, once):
            pass
        prepared = self._testbed_context.enter_context(contention_again(copy, part, once, kind, scarce))
        self._hand_to_race(copy, prepared.testbed)
        return [self._request(each, alone) for each, alone in zip(prepared.parts, prepared.alone, strict=True)]

    def _request(self, part: ActorPart, alone: RequestRun) -> RequestActor:
        self._usual_effects.update(call.name for call in alone.effect_calls[0])
        request = self._actor_type(part, alone, self.dispatcher)
        self.dispatcher.introduce(request)
        return request

    def _hand_to_race(self, copy: Copy, testbed: Testbed) -> None:
        self._testbed_context.enter_context(using(_TestbedDatabase(testbed)))
        self._prepared = copy, testbed

    def _require_testbed(self) -> tuple[Copy, Testbed]:
        if self._prepared is None:
            raise Inconclusive("there is no database yet: call fencepost_replay.request() first")
        return self._prepared


def _new_error(finding: Finding) -> AssertionError:
    diagnostic = replace(finding.diagnostic, timeline=finding.short_timeline)
    hint = f"if this error is not new, add {quoted(name_of_error(finding))} to examine(known=[...])"
    remarks = [Remark("note", note) for note in (*diagnostic.notes, hint)]
    remarks.append(help_remark(diagnostic))
    return AssertionError(styles.plain(diagnostic_lines(diagnostic, remarks=remarks)))


class _RequestByRoute(RequestActor):
    """For a regression test that names a route without its operation. It expects no errors after a status."""

    def __call__(self) -> Result:
        result = super().__call__()
        return replace(result, response=result.response.partition(WITH_ERRORS)[0])


@dataclass(frozen=True)
class _TestbedDatabase:
    """Implements ``Database`` for a copy whose seed has been read already."""

    testbed: Testbed

    def seed(self) -> contextlib.AbstractContextManager[Seed]:
        return contextlib.nullcontext(self.testbed.seed)
