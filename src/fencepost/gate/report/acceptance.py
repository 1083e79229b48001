"""Compares the outcomes of a run with the accepted findings."""

import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.base.project import find_pyproject
from fencepost.findings.accepted import FILE_NAME, AcceptedGateFinding, Key, read_accepted, update_accepted
from fencepost.findings.kinds import Kind
from fencepost.gate.report.keys import covers, key_of, with_general_kinds
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Status
from fencepost.gate.settings import RunSettings


class Acceptance:
    """The gate's entries in the file next to the nearest pyproject.toml, or else in the working directory."""

    def __init__(self) -> None:
        pyproject = find_pyproject()
        self._project = pyproject.parent if pyproject else Path.cwd()
        self.path = self._project / FILE_NAME
        self._entries = [entry for entry in read_accepted(self.path) if isinstance(entry, AcceptedGateFinding)]

    def added_to(self, settings: RunSettings, file: Path) -> RunSettings:
        """Return the settings with which the checks of a file go on past its accepted findings."""
        keys = tuple(key for entry in self._entries_of(file) for key in _accepted_keys(entry))
        return replace(settings, accepted=keys, project=str(self._project))

    def judge(self, outcome: CheckOutcome, file: Path, *, accept_all: bool = False) -> CheckOutcome:
        """Give a failure its key, and make it a known failure if it is accepted."""
        finding = outcome.result.finding
        if finding is None or outcome.result.status not in (Status.FAILED, Status.KNOWN):
            return outcome
        if finding.framework or finding.diagnostic.kind is Kind.CHANGED_RESULT:
            return outcome  # a key would also cover a bug of the user's at that place, or every later change
        outcome = replace(outcome, key=key_of(finding.diagnostic, outcome.check, self._project))
        is_newly_accepted = accept_all and outcome.result.status is Status.FAILED
        if is_newly_accepted or any(_accepts(entry, outcome) for entry in self._entries_of(file)):
            return replace(outcome, is_accepted=True, result=replace(outcome.result, status=Status.KNOWN))
        return outcome

    def stale_entries(self, outcomes: Sequence[CheckOutcome]) -> list[AcceptedGateFinding]:
        """Return the entries that were looked for in vain. ``outcomes`` must have all checks of their files."""
        return [entry for entry in self._entries if self._is_stale(entry, outcomes)]

    def update(self, outcomes: Sequence[CheckOutcome], stale: Sequence[AcceptedGateFinding]) -> str:
        """Add the newly accepted findings to the file, remove the stale entries, and describe the change."""
        new: list[AcceptedGateFinding] = []
        # An entry should name a check that finds its bug again.
        for outcome in sorted(outcomes, key=lambda each: (each.depends_on_timing, each.check.name)):
            file = self._name(outcome.path)
            has_entry = any(entry.file == file and _accepts(entry, outcome) for entry in self._entries + new)
            if outcome.key and outcome.is_accepted and not has_entry:
                check = outcome.check
                new.append(AcceptedGateFinding(key=outcome.key, file=file, check=check.name, effort=check.effort))
        return update_accepted(self.path, stale, new)

    def _is_stale(self, entry: AcceptedGateFinding, outcomes: Sequence[CheckOutcome]) -> bool:
        of_file = [outcome for outcome in outcomes if self._name(outcome.path) == entry.file]
        for outcome in of_file:
            if _accepts(entry, outcome) or any(key in outcome.result.passed_over for key in _accepted_keys(entry)):
                return False
        own = [outcome for outcome in of_file if outcome.check.name == entry.check] or of_file
        effort = entry.effort or 1
        return bool(own) and all(outcome.result.is_complete and outcome.check.effort >= effort for outcome in own)

    def _entries_of(self, file: Path) -> list[AcceptedGateFinding]:
        return [entry for entry in self._entries if entry.file == self._name(file)]

    def _name(self, file: Path) -> str:
        return os.path.relpath(file, self._project)


def _accepted_keys(entry: AcceptedGateFinding) -> list[Key]:
    # An entry without an effort also stands for the general kinds of its key, which have no entries of their own.
    return [entry.key] if entry.effort else with_general_kinds(entry.key)


def _accepts(entry: AcceptedGateFinding, outcome: CheckOutcome) -> bool:
    # Without a fixed schedule, chance decides whether the history of a bug establishes its kind.
    keys = with_general_kinds(entry.key) if outcome.depends_on_timing else _accepted_keys(entry)
    return outcome.key is not None and any(covers(key, outcome.key) for key in keys)
