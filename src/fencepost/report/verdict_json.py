"""Writes and reads ``verdict.json``.

Its keys and values are a public interface. They are all spelled out here, so that renaming a field elsewhere cannot
change them.
"""

import json
from dataclasses import dataclass
from pathlib import Path

from fencepost.report.outcomes import Outcome, Run, failing_statuses
from fencepost.report.table import Row, caveats, tabulate
from fencepost.reproducer.standalone import standalone
from fencepost.results import Finding, JsonObject, Status

FILE_NAME = "verdict.json"

_STATUS_VALUES = {
    Status.PASSED: "right",
    Status.SKIPPED: "not tried",
    Status.TIMED_OUT: "timed out",
    Status.WARNING: "advice",
    Status.KNOWN: "known",
    Status.ERROR: "unknown",
    Status.FAILED: "wrong",
}
_REMARK_LANE = -1  # takes the place of the client in a timeline row that is a remark


@dataclass(frozen=True)
class PreviousRun:
    """The information needed to repeat the failed checks of an earlier run."""

    failed: list[str]
    """The test ids of the checks that failed."""
    seed: int
    effort: float
    strict: bool


def read_previous_run(directory: str) -> PreviousRun | None:
    """Return the run that wrote this results directory, or None if there is no readable report."""
    try:
        data = json.loads(Path(directory, FILE_NAME).read_text(encoding="utf-8"))
        return PreviousRun(data["failed"], data["seed"], data["effort"], data["strict"])
    except (OSError, ValueError, KeyError, TypeError):
        return None


def render(run: Run) -> str:
    """Return the contents of the file."""
    rows = tabulate(run.outcomes)
    document = {
        "verdict": run.verdict.value,
        "seed": run.seed,
        "effort": run.effort,
        "strict": run.strict,
        "failed": [*_failed_test_ids(run), *run.earlier_failures],
        "warnings": list(run.warnings),
        "caveats": caveats(run.verdict, rows) or "",
        "techniques": [_encode_row(row) for row in rows],
        "failures": [_encode_failure(outcome) for outcome in run.problems],
    }
    return json.dumps(document, indent=1) + "\n"


def _failed_test_ids(run: Run) -> list[str]:
    """Return what ``fencepost replay`` should run. An unjudged file has no check to run again."""
    statuses = failing_statuses(strict=run.strict)
    return [
        outcome.test_id for outcome in run.outcomes if outcome.result.status in statuses and not outcome.is_unjudged
    ]


def _encode_row(row: Row) -> JsonObject:
    return {
        "file": row.file,
        "technique": row.technique,
        "verdict": _STATUS_VALUES[row.status],
        "checks": row.checks,
        "failures": row.failures,
        "seconds": row.seconds,
        "did": row.stats.by_key(),
        "untried": row.skipped,
        "timed_out": row.timeouts,
        "unseen_drivers": row.unseen_drivers,
    }


def _encode_failure(outcome: Outcome) -> JsonObject:
    result = outcome.result
    finding = result.finding or Finding()
    return {
        "test": outcome.test_id,
        "file": outcome.file,
        "technique": outcome.check.technique,
        "seed": outcome.check.seed,
        "verdict": _STATUS_VALUES[result.status],
        "headline": result.message,
        "clauses": [clause.sentence for clause in finding.clauses],
        "reasons": [clause.source for clause in finding.clauses],
        "variants": finding.variants,
        "hints": finding.hints,
        "followed": finding.followed_variant or "",
        "program": standalone(result.reproducer),
        "script": finding.script,
        "harm": finding.severity,
        "undisturbed": finding.without_fault,
        "lanes": [[_REMARK_LANE if row.client is None else row.client, row.text] for row in finding.timeline],
        "rows": [[row.actual, row.expected] for row in finding.state],
        "files": list(finding.files),
        "did": result.stats.by_key(),
        "seconds": result.seconds,
        "timed_out": "",  # a check that timed out is not a failure, but readers may rely on the key
        "disturbed": result.disturbed,
        "writer": result.writer or "",
        "unseen_drivers": result.unseen_drivers,
        "again": outcome.rerun_command,
    }
