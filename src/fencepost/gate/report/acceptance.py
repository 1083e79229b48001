"""Compares the outcomes of a run with the accepted findings."""

import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.findings.accepted import FILE_NAME, AcceptedGateFinding, Key, read_accepted, update_accepted
from fencepost.findings.kinds import Kind
from fencepost.findings.paths import find_pyproject
from fencepost.gate.report.keys import covers, key_of
from fencepost.gate.report.outcomes import Outcome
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
        return replace(settings, accepted=self._keys(file), project=str(self._project))

    def judge(self, outcome: Outcome, file: Path, *, accept_all: bool = False) -> Outcome:
        """Give a failure its key, and make it a known failure if it is accepted."""
        finding = outcome.result.finding
        if finding is None or outcome.result.status not in (Status.FAILED, Status.KNOWN):
            return outcome
        if finding.framework or finding.diagnostic.kind is Kind.CHANGED_RESULT:
            return outcome  # a key would also cover a bug of the user's at that place, or every later change
        key = key_of(finding.diagnostic, outcome.check, self._project)
        is_newly_accepted = accept_all and outcome.result.status is Status.FAILED
        if is_newly_accepted or any(covers(accepted, key) for accepted in self._keys(file)):
            return replace(outcome, key=key, is_accepted=True, result=replace(outcome.result, status=Status.KNOWN))
        return replace(outcome, key=key)

    def stale_entries(self, outcomes: Sequence[Outcome]) -> list[AcceptedGateFinding]:
        """Return the entries that were looked for in vain. ``outcomes`` must have all checks of their files."""
        return [entry for entry in self._entries if self._is_stale(entry, outcomes)]

    def update(self, outcomes: Sequence[Outcome], stale: Sequence[AcceptedGateFinding]) -> str:
        """Add the newly accepted findings to the file, remove the stale entries, and describe the change."""
        new: list[AcceptedGateFinding] = []
        found = [
            AcceptedGateFinding(key=outcome.key, file=self._name(outcome.path), check=outcome.check.name)
            for outcome in outcomes
            if outcome.key and outcome.is_accepted
        ]
        # A specific kind goes first, because it covers a general one.
        for entry in sorted(found, key=lambda each: (Kind(each.key.subject).is_general, each.check)):
            if not any(other.file == entry.file and covers(other.key, entry.key) for other in self._entries + new):
                new.append(entry)
        return update_accepted(self.path, stale, new)

    def _is_stale(self, entry: AcceptedGateFinding, outcomes: Sequence[Outcome]) -> bool:
        of_file = [outcome for outcome in outcomes if self._name(outcome.path) == entry.file]
        for outcome in of_file:
            if entry.key in outcome.result.passed_over or (outcome.key and covers(entry.key, outcome.key)):
                return False
        own = [outcome for outcome in of_file if outcome.check.name == entry.check] or of_file
        results = [outcome.result for outcome in own]
        return bool(results) and all(each.status is Status.PASSED or not each.stopped_at_finding for each in results)

    def _keys(self, file: Path) -> tuple[Key, ...]:
        return tuple(entry.key for entry in self._entries if entry.file == self._name(file))

    def _name(self, file: Path) -> str:
        return os.path.relpath(file, self._project)
