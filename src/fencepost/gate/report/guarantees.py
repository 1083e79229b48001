"""The table that says what has become of each guarantee of a file.

A guarantee is ``broken`` only if the run has reported that, and ``kept`` only if a trial could have broken it.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from fencepost.base.text import counted
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import GuaranteeTable, Status
from fencepost.gate.stats import Stats

SEQUENCE = "sequence"
TRIALS_BY_TECHNIQUE = {"guarantees": SEQUENCE, "programs": SEQUENCE, "interleave": "race", "kill": "kill"}
"""The kinds of trial that a row counts. The sequences of the search are in the ``GuaranteeTable``."""

_REMARKS = {Status.FAILED: "", Status.KNOWN: " (accepted)"}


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
    evidence: Mapping[str, int] = field(default_factory=dict)
    """If it is kept: how many trials of each kind could have broken it."""


@dataclass(frozen=True)
class GuaranteeSummary:
    file: str
    measured: str
    searched: str
    values: Sequence[str]
    rows: Sequence[GuaranteeRow]
    caveats: Sequence[str]
    """Why "kept" says less than it might."""
    not_judged: str

    @property
    def facts(self) -> list[tuple[str, str]]:
        """The labels and the texts of the lines above the rows."""
        facts = [("measured", self.measured), ("searched", self.searched), *(("value", text) for text in self.values)]
        return [(label, text) for label, text in facts if text]

    @property
    def heading(self) -> str:
        return f"guarantees of {self.file}"


def summarize(file: str, table: GuaranteeTable, outcomes: Sequence[CheckOutcome]) -> GuaranteeSummary:
    """Combine what was known when a file was loaded with what its checks have found."""
    outcomes = [outcome for outcome in outcomes if outcome.file == file]
    stats = Stats()
    for outcome in outcomes:
        stats.update(outcome.result.stats)
    caveats = [stat.explanation for stat, count in stats.items() if count and stat.explanation]
    if any(map(_has_stopped_early, outcomes)):
        caveats.append("a check has ended at an error, and may not have tried all")
    rows = [_row(name, table, outcomes) for name in table.sentences]
    return GuaranteeSummary(file, table.measured, table.searched, table.values, rows, caveats, table.not_judged)


def _row(name: str, table: GuaranteeTable, outcomes: Sequence[CheckOutcome]) -> GuaranteeRow:
    statuses = {outcome.result.status for outcome in outcomes if name in _broken_in(outcome)}
    if name in table.broken and any(outcome.result.status is Status.FAILED for outcome in outcomes):
        statuses = statuses or {Status.FAILED}  # as when -x has stopped the run at another one
    for status, remark in _REMARKS.items():
        if status in statuses:
            return GuaranteeRow(name, Standing.BROKEN, table.sentences[name] + remark)
    if name in table.waived:
        return GuaranteeRow(name, Standing.WAIVED, table.sentences[name])
    if name in table.broken:
        return GuaranteeRow(name, Standing.UNTRIED, "the search has broken it; to see how, run with -k guarantees")
    if statuses:
        return GuaranteeRow(name, Standing.UNTRIED, "a trial has broken it, but its reproducer has not")
    if name in table.unrepeated:
        return GuaranteeRow(name, Standing.UNTRIED, "some calls have broken it, but not when they were repeated")
    if name in table.contradicted:
        return GuaranteeRow(name, Standing.BROKEN, table.contradicted[name])
    return _row_by_evidence(name, table, outcomes)


def _row_by_evidence(name: str, table: GuaranteeTable, outcomes: Sequence[CheckOutcome]) -> GuaranteeRow:
    evidence = Counter(dict.fromkeys(TRIALS_BY_TECHNIQUE.values(), 0))
    evidence[SEQUENCE] = table.tested.get(name, 0)
    for outcome in outcomes:
        if kind := TRIALS_BY_TECHNIQUE.get(outcome.check.technique):
            evidence[kind] += outcome.result.tested.get(name, 0)
    if not evidence.total():
        was_selected = table.searched or any(outcome.check.part == name for outcome in outcomes)
        return GuaranteeRow(name, Standing.UNTRIED, table.untried[name] if was_selected else "its check has not run")
    counts = ", ".join(counted(count, kind) if count else f"no {kind}" for kind, count in evidence.items())
    return GuaranteeRow(name, Standing.KEPT, f"{table.sentences[name]} ({counts})", evidence)


def _broken_in(outcome: CheckOutcome) -> set[str]:
    finding = outcome.result.finding
    return {finding.diagnostic.guarantee, *finding.also_broken} if finding else set()


def _has_stopped_early(outcome: CheckOutcome) -> bool:
    finding = outcome.result.finding
    return outcome.result.status.is_problem and not (finding and finding.diagnostic.guarantee)
