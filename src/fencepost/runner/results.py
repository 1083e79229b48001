"""Builds the ``Result`` for each way in which a check can end."""

import re
from dataclasses import replace

from fencepost.engine.context import Work
from fencepost.engine.instance import causes
from fencepost.errors import ConfigError, DeadlineExceeded, Unsupported, Violation
from fencepost.model.explore import SCENES
from fencepost.notices import post_internal_error
from fencepost.results import Check, Citation, Finding, Result, StateRow, Status, TimelineRow
from fencepost.stats import Stat, Stats
from fencepost.target.loader import Target


def of_completion(work: Work) -> Result:
    """The technique returned, so it found nothing."""
    if work.stopped_early or DeadlineExceeded.was_raised:  # the code under test may have swallowed it
        return _of_timeout(work)
    reason = work.untried or _why_untried(work)
    return Result(Status.SKIPPED if reason else Status.PASSED, reason, output=list(work.shows))


def of_exception(work: Work, check: Check, error: BaseException) -> Result:
    """The technique raised ``error``."""
    system = work.explored.system
    if isinstance(error, Unsupported):
        return Result(Status.SKIPPED, str(error))
    if isinstance(error, ConfigError):
        return Result.from_config_error(error)
    if not isinstance(error, Exception | DeadlineExceeded):
        return of_fatal_call(system, check, f"raises {type(error).__name__}, which ends its process")

    # The deadline can interrupt any line, and whatever fails afterwards may be its fault.
    is_unexpected = not isinstance(error, Violation | DeadlineExceeded) and not DeadlineExceeded.was_raised
    if is_unexpected:
        post_internal_error(error, f"in {check.technique}[{check.part}] of {system.name}, seed {check.seed}")
    for cause in causes(error):  # a violation still counts if shrinking it, or cleaning up after it, has failed
        if isinstance(cause, Violation) and not cause.is_late:
            return of_violation(system, check, cause)
    return Result(Status.ERROR, describe(error)) if is_unexpected else _of_timeout(work)


def of_violation(system: Target, check: Check, wrong: Violation) -> Result:
    """The system broke a promise. That is only advice if all the clauses it breaks are."""
    clauses = wrong.clauses or system.clauses_on(check.technique) or system.clauses_on(wrong.operation or check.part)
    only_advice = {clause.force for clause in clauses} == {"advice"}
    title = re.sub("  # (?!raises)", " returns ", wrong.headline).replace("  # ", " ")  # TRANSITIONAL
    finding = Finding(
        title=title.replace(", must be ", " instead of "),
        clauses=[Citation(clause.sentence, clause.source) for clause in clauses],
        variants=wrong.variants,
        followed_variant=check.variants[-1] if check.variants else "",
        script=wrong.script,
        severity=wrong.harm,
        timeline=[TimelineRow(None if client < 0 else client, text) for client, text in wrong.lanes],
        state=[StateRow(*row) for row in wrong.rows],
        files=dict(wrong.files),
    )
    status = Status.WARNING if only_advice and not wrong.must else Status.FAILED
    return Result(status, wrong.headline, wrong.program, finding)


def of_fatal_call(system: Target, check: Check, headline: str) -> Result:
    """A call hung or ended its process. No injected fault excuses that, so it is never just advice."""
    wrong = Violation(headline, program=[])
    wrong.clauses = system.clauses_on(check.part)
    wrong.must = True
    return of_violation(system, check, wrong)


def with_counts(result: Result, work: Work) -> Result:
    return replace(result, stats=stats_of(work), disturbed=sorted(work.disturbed))


def stats_of(work: Work) -> Stats:  # TRANSITIONAL
    return Stats({Stat.named(key): count for key, count in work.did.items()})


def describe(error: BaseException) -> str:
    """Format an exception in one line. Fencepost's own messages need no type name."""
    if isinstance(error, ConfigError | Unsupported):
        return str(error)
    return f"{type(error).__name__}: {error}"


def _of_timeout(work: Work) -> Result:
    where = ", ".join(filter(None, [work.stage, work.progress]))
    return Result(Status.TIMED_OUT, f"in {where}" if where else "during set-up")


def _why_untried(work: Work) -> str:
    """Explain why the check of an operation did nothing. Empty if it did something, or is not about an operation."""
    system = work.explored.system
    if work.part not in system.model.operations or stats_of(work).tried_anything:
        return ""
    if not work.did[SCENES]:
        return "the system does not get so far"
    if system.waits(work.part):
        return "it never waits"
    return "it comes to no place to be cut"
