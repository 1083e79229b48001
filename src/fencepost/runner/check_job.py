"""Runs a technique in the process of a check, and turns the way in which it ends into a ``Result``."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from random import Random

from fencepost.engine.activity import Activity
from fencepost.engine.context import CheckContext, Coverage
from fencepost.engine.exploration import Exploration
from fencepost.errors import ConfigError, DeadlineExceeded, Unsupported, exception_chain
from fencepost.notices import post_internal_error
from fencepost.report import endings
from fencepost.report.findings import reproducer_so_far, result_of_violation
from fencepost.results import Check, Result, Status
from fencepost.runner.child import Hang, Workspace
from fencepost.settings import RunSettings
from fencepost.stats import Stats
from fencepost.techniques.base import Profile
from fencepost.techniques.simplify import with_fixed_schedule, without_faults
from fencepost.violations import Violation


@dataclass(kw_only=True)
class CheckJob:
    """Implements ``Job``. A check passes only if ``function`` returns."""

    function: Callable[[CheckContext], None]
    profile: Profile
    check: Check
    exploration: Exploration
    settings: RunSettings
    may_reuse_handles: bool
    _context: CheckContext | None = field(default=None, init=False)  # the one whose calls are running
    _stats: Stats = field(default_factory=Stats, init=False)  # those of the technique, without any simplification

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
        self._context = context
        self._stats = context.stats
        error: BaseException | None = None
        try:
            with workspace.deadline.enforced():
                self.function(context)
        except BaseException as raised:  # noqa: BLE001 - every way to end is a result
            error = raised
        workspace.exit_if_forked()

        result = _result_of_return(context) if error is None else self._result_of_error(context, error)
        if isinstance(error, Violation) and not context.deadline.may_have_caused(error):
            result = self._simplified(context, error) or result
        return replace(result, stats=context.stats, disturbed=sorted(context.coverage.disturbed))

    def describe_hang(self, activity: Activity) -> Hang:
        context = self._context
        if context is None or context.current_session is None:
            return Hang(activity, stats=self._stats)
        session = context.current_session
        if not session.progress.is_complete:
            return Hang(activity, stats=self._stats)
        steps = [*session.progress.completed, *session.progress.pending]
        return Hang(activity, reproducer_so_far(steps, session.layout, context.target), self._stats)

    def _result_of_error(self, context: CheckContext, error: BaseException) -> Result:
        check = self.check
        if isinstance(error, Unsupported):
            return Result(Status.SKIPPED, str(error))
        if isinstance(error, ConfigError):
            return Result.from_config_error(error)
        if not isinstance(error, Exception | DeadlineExceeded):  # such as SystemExit
            return endings.fatal_call(endings.exit_message(error), context.target, check)

        # The deadline can interrupt any line, so whatever fails after it may be its fault.
        is_unexpected = not isinstance(error, Violation | DeadlineExceeded) and not context.deadline.was_raised
        if is_unexpected:
            post_internal_error(error, f"in {check.name} of {context.target.name}, seed {check.seed}")
        for cause in exception_chain(error):  # a violation counts even if shrinking it, or cleaning up, has failed
            if isinstance(cause, Violation) and not context.deadline.may_have_caused(cause):
                return result_of_violation(cause, context.target, check)
        if is_unexpected:
            return Result(Status.ERROR, endings.describe_error(error))
        return endings.timed_out(context.coverage)

    def _simplified(self, context: CheckContext, violation: Violation) -> Result | None:
        """Look for a simpler reproducer: first one without any fault, and then one that does not depend on timing."""
        try:
            with context.deadline.enforced():
                simplest = without_faults(context, violation)
                needs_no_fault = simplest is not None
                if simplest is None and self.profile.depends_on_timing:
                    self._context = replace(context, coverage=Coverage())  # these trials do not count in the report
                    simplest = with_fixed_schedule(self._context, violation)
        except BaseException as error:  # noqa: BLE001 - the finding stands as it is
            if isinstance(error, Exception) and not context.deadline.was_raised:
                post_internal_error(error, f"while shrinking a finding of {self.check.name}")
            return None
        if simplest is None or context.deadline.may_have_caused(simplest):
            return None
        return result_of_violation(simplest, context.target, self.check, without_fault=needs_no_fault)


def _result_of_return(context: CheckContext) -> Result:
    if context.coverage.stopped_early or context.deadline.was_raised:  # the code under test may have swallowed it
        return endings.timed_out(context.coverage)
    return endings.completed(context)
