"""Runs a technique in the process of a check, and turns its return or its exception into a ``Result``."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from random import Random
from typing import TypeGuard

from fencepost.diagnosis.diagnose import diagnose
from fencepost.diagnostics import Diagnostic
from fencepost.engine.activity import Activity
from fencepost.engine.context import CheckContext, Coverage
from fencepost.engine.deadline import Deadline
from fencepost.engine.exploration import Exploration
from fencepost.errors import ConfigError, DeadlineExceeded, Unsupported, exception_chain
from fencepost.notices import post_internal_error
from fencepost.problems import CallHangs, Problem, ProcessExited
from fencepost.program.call_sites import raising_stack
from fencepost.report import endings
from fencepost.report.findings import reproducer_so_far, result_of_violation
from fencepost.results import Check, Result, Status
from fencepost.runner.child import Hang, Job, Workspace
from fencepost.settings import RunSettings
from fencepost.stats import Stats
from fencepost.techniques.base import Profile
from fencepost.techniques.simplify import with_fixed_schedule, without_faults
from fencepost.tracing import record_hang
from fencepost.violations import Violation


@dataclass(kw_only=True)
class CheckJob(Job[Result]):
    """Runs one check by calling ``function``. The check can pass only if the function returns."""

    function: Callable[[CheckContext], None]
    profile: Profile
    check: Check
    exploration: Exploration
    settings: RunSettings
    may_reuse_handles: bool

    # A signal handler calls ``describe_hang`` in the middle of ``run``, so ``run`` keeps what it needs in these fields.
    _active_context: CheckContext | None = field(default=None, init=False)
    """The context that is making calls. The search for a simpler reproducer may switch to a second context."""
    _technique_stats: Stats = field(default_factory=Stats, init=False)
    """The stats of the first context, which are the ones to report even after that switch."""

    def run(self, workspace: Workspace) -> Result:
        check = self.check
        context = CheckContext(
            exploration=self.exploration,
            part=check.part,
            effort=check.effort,
            random=Random(f"{check.seed} {check.technique} {check.part}"),
            scratch=workspace.scratch,
            settings=self.settings,
            activity=workspace.activity,
            deadline=workspace.deadline,
            may_reuse_handles=self.may_reuse_handles,
        )
        self._active_context = context
        self._technique_stats = context.stats
        error: BaseException | None = None
        try:
            with workspace.deadline.enforced():
                self.function(context)
        except BaseException as raised:  # noqa: BLE001 - every exception becomes a result
            error = raised
        workspace.exit_if_stray_fork()

        result = _result_of_return(context) if error is None else self._result_of_error(context, error)
        return replace(result, stats=context.stats, disturbed=sorted(context.coverage.disturbed))

    def describe_hang(self, activity: Activity) -> Hang:
        record_hang()
        diagnostic = self._diagnose_unfinished(CallHangs(activity.call, self.check.patience_s))
        return Hang(activity, self._reproducer_so_far(), self._technique_stats, diagnostic)

    def _diagnose_unfinished(self, problem: Problem) -> Diagnostic:
        """Explain a call that has not returned, with the steps that led to it."""
        violation = Violation(problem)
        if self._active_context and (session := self._active_context.current_session):
            progress = session.progress
            violation.steps = [*progress.completed, *(progress.pending or progress.aborted)]
            violation.layout = session.layout
        return diagnose(violation, self.exploration.target)

    def _reproducer_so_far(self) -> list[str]:
        """Return a program that leads up to the running call, or no lines if the recorded steps do not lead there."""
        context = self._active_context
        if context and (session := context.current_session) and session.progress.is_reproducible:
            steps = [*session.progress.completed, *session.progress.pending]
            return reproducer_so_far(steps, session.layout, context.target)
        return []

    def _result_of_error(self, context: CheckContext, error: BaseException) -> Result:
        check = self.check
        if isinstance(error, Unsupported):
            return Result(Status.SKIPPED, str(error))
        if isinstance(error, ConfigError):
            return Result.from_config_error(error)
        if not isinstance(error, Exception | DeadlineExceeded):  # such as SystemExit
            diagnostic = self._diagnose_unfinished(ProcessExited(type(error).__name__, raising_stack(error)))
            return endings.fatal_call(diagnostic, context.target, check)
        if _is_genuine_violation(error, context.deadline):
            result = result_of_violation(error, context.target, check)
            return self._simpler_result(context, error) or result

        # ``DeadlineExceeded`` can interrupt any line, so an exception that follows it also counts as a timeout.
        if isinstance(error, DeadlineExceeded) or context.deadline.was_raised:
            return self._result_of_masked_violation(context, error) or endings.timed_out(context.coverage)

        post_internal_error(error, f"in {check.name} of {context.target.name}, seed {check.seed}")
        return self._result_of_masked_violation(context, error) or Result(Status.ERROR, endings.describe_error(error))

    def _result_of_masked_violation(self, context: CheckContext, error: BaseException) -> Result | None:
        """Return the result of a violation that was being handled when ``error`` was raised, if there is one.

        The violation still counts if shrinking or cleanup then failed or ran out of time. It is not simplified, because
        that would take more of the shrinking and cleanup that just went wrong.
        """
        for cause in exception_chain(error):
            if _is_genuine_violation(cause, context.deadline):
                return result_of_violation(cause, context.target, self.check)
        return None

    def _simpler_result(self, context: CheckContext, violation: Violation) -> Result | None:
        """Look for a reproducer that needs no fault, or else for one that does not depend on timing."""
        try:
            with context.deadline.enforced():
                simpler = without_faults(context, violation)
                needs_no_fault = simpler is not None
                if simpler is None and self.profile.depends_on_timing:
                    self._active_context = _with_new_session_and_coverage(context)
                    simpler = with_fixed_schedule(self._active_context, violation)
        except BaseException as error:  # noqa: BLE001 - the caller falls back on the original violation
            if isinstance(error, Exception) and not context.deadline.was_raised:
                post_internal_error(error, f"while shrinking a finding of {self.check.name}")
            return None
        if _is_genuine_violation(simpler, context.deadline):
            return result_of_violation(simpler, context.target, self.check, without_fault=needs_no_fault)
        return None


def _result_of_return(context: CheckContext) -> Result:
    # A technique can also return after ``DeadlineExceeded``, if the code under test caught that exception.
    if context.coverage.stopped_early or context.deadline.was_raised:
        return endings.timed_out(context.coverage)
    return endings.completed(context)


def _is_genuine_violation(error: BaseException | None, deadline: Deadline) -> TypeGuard[Violation]:
    """Return whether this is a violation that came before the deadline interrupted the code under test."""
    return isinstance(error, Violation) and not deadline.may_have_caused(error)


def _with_new_session_and_coverage(context: CheckContext) -> CheckContext:
    """Return a copy of the context for trials that must not count in the report."""
    return replace(context, coverage=Coverage())  # ``replace`` resets ``current_session``, an ``init=False`` field
