"""The table that says what has become of each guarantee of a queue."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import GuaranteeTable
from fencepost.model.queue_guarantees import GUARANTEES


class Standing(StrEnum):
    """The values are those of ``verdict.json``."""

    KEPT = "kept"
    BROKEN = "broken"
    WAIVED = "waived"
    UNTRIED = "not tried"


@dataclass(frozen=True)
class GuaranteeRow:
    name: str
    standing: Standing
    text: str
    """The sentence of the guarantee, or why it was not tried."""


@dataclass(frozen=True)
class QueueSummary:
    file: str
    measured: str
    rows: Sequence[GuaranteeRow]
    caveat: str
    """Why "kept" says less than usual, if it does."""

    @property
    def heading(self) -> str:
        return f"guarantees of {self.file}"


def summarize(
    file: str, table: GuaranteeTable, outcomes: Sequence[CheckOutcome], *, ran_all_checks: bool
) -> QueueSummary:
    """Combine what was known when a file was loaded with what its checks have found."""
    findings = [outcome.result.finding for outcome in outcomes if outcome.file == file and outcome.result.finding]
    broken = set(table.broken).union(*({finding.diagnostic.guarantee, *finding.also_broken} for finding in findings))
    rows = []
    for guarantee in GUARANTEES:
        name = guarantee.name
        if name in broken:
            rows.append(GuaranteeRow(name, Standing.BROKEN, guarantee.sentence))
        elif name in table.waived:
            rows.append(GuaranteeRow(name, Standing.WAIVED, guarantee.sentence))
        elif name in table.untried:
            rows.append(GuaranteeRow(name, Standing.UNTRIED, table.untried[name]))
        else:
            rows.append(GuaranteeRow(name, Standing.KEPT, guarantee.sentence))

    caveat = ""
    if not ran_all_checks:
        caveat = "not all checks have run, so a guarantee that is kept here may still be broken by a race or a fault"
    elif any(outcome.file == file and _has_stopped_early(outcome) for outcome in outcomes):
        caveat = "a check has ended at an error that breaks no guarantee, and may not have tried all"
    return QueueSummary(file, table.measured, rows, caveat)


def _has_stopped_early(outcome: CheckOutcome) -> bool:
    finding = outcome.result.finding
    return outcome.result.status.is_problem and not (finding and finding.diagnostic.guarantee)
