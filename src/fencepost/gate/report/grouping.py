"""Groups the failed checks by their cause, so that every report shows one bug as one finding.

The groups, their order, and the outcome that stands for each do not depend on the order in which checks finish.
"""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass

from fencepost.base.text import counted
from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Family, Kind, Trigger
from fencepost.gate.report.keys import merged_kind
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Finding, Reproduction, Status

# A known failure comes last, because it is the only status that never fails a run.
_STATUS_ORDER = (Status.FAILED, Status.ERROR, Status.WARNING, Status.KNOWN)
_NOUNS = {Status.FAILED: "bug", Status.ERROR: "error", Status.WARNING: "warning", Status.KNOWN: "known failure"}
_REPRODUCTION_ORDER = (Reproduction.CONFIRMED, Reproduction.NOT_RUN, Reproduction.NOT_SHOWN)

_SortKey = tuple[int | str, ...]


@dataclass(frozen=True, eq=False)
class Group:
    """The outcomes that show the same bug, or the same error."""

    cause: Hashable
    best: CheckOutcome
    """The outcome to show. It has the worst status of the group, so a warning or a known failure hides nothing."""
    others: Sequence[CheckOutcome] = ()

    @property
    def status(self) -> Status:
        return self.best.result.status

    @property
    def finding(self) -> Finding | None:
        """The finding to show, or None for an error."""
        return self.best.result.finding


def group_problems(outcomes: Iterable[CheckOutcome]) -> list[Group]:
    """Group the outcomes with a finding or an error, and sort the groups by status, severity and trigger."""
    problems = sorted((outcome for outcome in outcomes if outcome.result.status.is_problem), key=_preference)
    specific_causes: dict[Hashable, Hashable] = {}
    for outcome in problems:
        finding = outcome.result.finding
        if finding and not finding.framework and finding.diagnostic.location and not finding.diagnostic.kind.is_general:
            specific_causes.setdefault(_circumstances(outcome, finding.diagnostic), _cause(outcome))

    members: dict[Hashable, list[CheckOutcome]] = {}
    causes_by_write: dict[Hashable, Hashable] = {}
    for outcome in problems:
        cause = _cause(outcome)
        finding = outcome.result.finding
        if finding and (write := _harmful_write(outcome, finding)):
            cause = causes_by_write.setdefault(write, cause)
        if finding and not finding.framework and finding.diagnostic.kind.is_general:
            cause = specific_causes.get(_circumstances(outcome, finding.diagnostic), cause)
        members.setdefault(cause, []).append(outcome)
    groups = [Group(cause, best, others) for cause, (best, *others) in members.items()]
    return sorted(groups, key=_importance)


def count_groups(groups: Sequence[Group]) -> str:
    """Return a phrase such as "2 bugs, 1 warning", or an empty string if there are no groups."""
    statuses = [group.status for group in groups]
    return ", ".join(counted(statuses.count(status), _NOUNS[status]) for status in _STATUS_ORDER if status in statuses)


def _cause(outcome: CheckOutcome) -> Hashable:
    """Return a key that is equal for outcomes with the same cause."""
    result = outcome.result
    if not result.finding:
        return outcome.file, result.message
    diagnostic = result.finding.diagnostic
    if result.finding.framework:
        return outcome.file, result.finding.framework
    if diagnostic.kind.family is Family.WORKER:
        return outcome.file, diagnostic.kind
    if diagnostic.location:
        return outcome.file, diagnostic.guarantee or merged_kind(diagnostic.kind), _function(diagnostic)
    # A bug without a trigger has nothing to do with the technique that happened to run into it.
    technique = None if diagnostic.trigger is Trigger.NONE else outcome.check.technique
    return (
        outcome.file,
        diagnostic.guarantee or diagnostic.kind,
        diagnostic.trigger,
        tuple(result.finding.clauses) or technique,
    )


def _harmful_write(outcome: CheckOutcome, finding: Finding) -> tuple[Hashable, ...] | None:
    """Return the line at which sequential calls break a guarantee. One missing condition there often breaks several."""
    location = finding.diagnostic.location
    if finding.culprit and location:  # the line alone may be that of a helper which runs any statement
        return outcome.file, finding.culprit, location.path, location.line, outcome.result.status
    return None


def _circumstances(outcome: CheckOutcome, diagnostic: Diagnostic) -> Hashable:
    """Return what a finding of a general kind must share with one of a specific kind to count as the same bug."""
    return outcome.file, _function(diagnostic), diagnostic.trigger


def _function(diagnostic: Diagnostic) -> tuple[str, str] | None:
    location = diagnostic.location
    return (location.path, location.function) if location else None


def _preference(outcome: CheckOutcome) -> _SortKey:
    """Return a sort key that puts the most useful outcome of a group first."""
    status = _STATUS_ORDER.index(outcome.result.status)
    finding = outcome.result.finding
    if not finding:
        return status, outcome.test_id, outcome.check.seed
    diagnostic = finding.diagnostic
    return (
        status,
        bool(outcome.check.value),  # a finding names a value only if it needs that
        diagnostic.kind.is_general,
        diagnostic.kind is Kind.CHECK_THEN_ACT,  # a lost update says more about the same stale read
        diagnostic.trigger.value,
        _REPRODUCTION_ORDER.index(finding.reproduction),
        finding.depends_on_timing,
        len(diagnostic.timeline),
        len(outcome.result.reproducer),
        outcome.test_id,
        outcome.check.seed,
    )


def _importance(group: Group) -> _SortKey:
    """Return a sort key that puts the most important group first."""
    status = _STATUS_ORDER.index(group.status)
    if not group.finding:
        return status, group.best.test_id
    diagnostic = group.finding.diagnostic
    kind = diagnostic.kind
    return status, kind.severity.rank, diagnostic.trigger.value, kind.is_general, group.best.test_id
