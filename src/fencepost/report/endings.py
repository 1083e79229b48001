"""Words the results of checks that end without a ``Violation``: a pass, a timeout, a hang, an exit or an error."""

from fencepost.engine.context import CheckContext, Coverage
from fencepost.errors import ConfigError, Unsupported
from fencepost.guard.callers import raising_line
from fencepost.report.findings import citations
from fencepost.results import Check, Finding, Result, Status
from fencepost.stats import SCENARIOS
from fencepost.target.target import Target

NOT_REPEATABLE = "the same calls do not always do the same (random on purpose, a memory in the object, or a bug)"


def completed(context: CheckContext) -> Result:
    """The technique has returned. The check is skipped if there is something that it could not try."""
    gap = context.coverage.gap or _why_nothing_was_tried(context)
    return Result(Status.SKIPPED if gap else Status.PASSED, gap, output=context.output)


def _why_nothing_was_tried(context: CheckContext) -> str:
    """Explain why the check of one operation has counted nothing. Empty for any other check."""
    if context.part not in context.target.model.operations or context.stats.tried_anything:
        return ""
    if not context.stats[SCENARIOS]:
        return "the system does not get so far"
    if context.target.is_coroutine(context.part):
        return "it never waits"
    return "it comes to no place to be cut"


def timed_out(coverage: Coverage) -> Result:
    """The check has stopped at its deadline, without a finding until then."""
    position = ", ".join(text for text in (coverage.stage, coverage.position) if text)
    return Result(Status.TIMED_OUT, f"in {position}" if position else "during set-up")


def killed_at_limit(seconds: float) -> Result:
    """The check has ignored its deadline, or was one that must finish."""
    return Result(Status.ERROR, f"did not come to an end in {seconds:g} s")


def hang_message(call: str, check: Check) -> str:
    return f"{call} does not return within {check.patience_s:g} s"


def exit_message(error: BaseException | None = None) -> str:
    """Say that a call has ended its process: with this exception, such as ``SystemExit``, or without a trace."""
    if error is None:
        return "ended its process"
    return f"raises {type(error).__name__}, which ends its process"


def fatal_call(message: str, target: Target | None, check: Check) -> Result:
    """A call has hung or ended its process. No injected fault excuses that, so it is never just a warning."""
    clauses = (target.clauses_on(check.part) or target.clauses_on(check.technique)) if target else ()
    finding = Finding(clauses=citations(clauses), followed_variant=check.variants[-1] if check.variants else "")
    return Result(Status.FAILED, message, finding=finding)


def exploration_failed(error: Exception, target: Target) -> Result:
    """The user's model, or the baseline of a file without one, has raised an exception."""
    what = "set-up failed" if target.is_inferred else "its model cannot be explored"
    return Result(Status.ERROR, f"{target.name}: {what}: {describe_error(error)} ({raising_line(error)})")


def describe_error(error: BaseException) -> str:
    """Format an exception in one line. Fencepost's own messages need no type name."""
    if isinstance(error, ConfigError | Unsupported):
        return str(error)
    return f"{type(error).__name__}: {error}"
