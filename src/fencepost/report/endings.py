"""Builds the results of checks that end without a ``Violation``: a pass, a timeout, a hang, an exit or an error."""

from fencepost.diagnostics import Diagnostic
from fencepost.engine.context import CheckContext, Coverage
from fencepost.errors import ConfigError, Unsupported
from fencepost.guard.callers import raising_line
from fencepost.kinds import Kind, Trigger
from fencepost.report.findings import citations
from fencepost.results import Check, Finding, Result, Status
from fencepost.stats import SCENARIOS
from fencepost.target.target import Target

NOT_REPEATABLE = "the same calls do not always do the same (random on purpose, a memory in the object, or a bug)"


def completed(context: CheckContext) -> Result:
    """Return the result of a technique that returned: ``PASSED``, or ``SKIPPED`` if it could not try everything."""
    gap = context.coverage.gap or _why_nothing_was_tried(context)
    if gap:
        return Result(Status.SKIPPED, gap, output=context.output)
    return Result(Status.PASSED, output=context.output)


def _why_nothing_was_tried(context: CheckContext) -> str | None:
    """Explain why the check of one operation tried nothing. Return None for any other check."""
    if context.part not in context.target.model.operations or context.stats.tried_anything:
        return None
    if not context.stats[SCENARIOS]:
        return "the system does not get so far"
    if context.target.is_coroutine(context.part):
        return "it never waits"
    return "it comes to no place to be cut"


def timed_out(coverage: Coverage) -> Result:
    """Return the result of a check that reached its deadline without a finding."""
    position = ", ".join(text for text in (coverage.stage, coverage.position) if text)
    return Result(Status.TIMED_OUT, f"in {position}" if position else "during set-up")


def killed_at_limit(seconds: float) -> Result:
    """Return the result of a check that reached its hard limit, because it ignored its deadline or had none."""
    return Result(Status.ERROR, f"did not come to an end in {seconds:g} s")


def hang_message(call: str, check: Check) -> str:
    return f"{call} does not return within {check.patience_s:g} s"


def exit_message(error: BaseException | None = None) -> str:
    """Say that a call ended its process. ``error`` is the exception that did so, such as ``SystemExit``, if any."""
    if error is None:
        return "ended its process"
    return f"raises {type(error).__name__}, which ends its process"


def fatal_call(message: str, target: Target | None, check: Check) -> Result:
    """Return the result of a call that hung or ended its process. No fault excuses that, so it is always a failure."""
    clauses = (target.clauses_on(check.part) or target.clauses_on(check.technique)) if target else ()
    finding = Finding(
        diagnostic=Diagnostic(kind=Kind.HANG, trigger=Trigger.NONE, message=message),
        clauses=citations(clauses),
        followed_variant=check.variants[-1] if check.variants else None,
    )
    return Result(Status.FAILED, message, finding=finding)


def exploration_failed(error: Exception, target: Target) -> Result:
    """Return the result for an exception from the user's model, or from the baseline of a file without a model."""
    what = "set-up failed" if target.is_inferred else "its model cannot be explored"
    return Result(Status.ERROR, f"{target.name}: {what}: {describe_error(error)} ({raising_line(error)})")


def describe_error(error: BaseException) -> str:
    """Format an exception in one line. Fencepost's own messages need no type name."""
    if isinstance(error, ConfigError | Unsupported):
        return str(error)
    return f"{type(error).__name__}: {error}"
