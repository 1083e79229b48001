"""Completes and names the files of the regression tests, and decides which of the earlier ones stay."""

import json
from collections.abc import Collection, Iterable
from dataclasses import astuple, dataclass
from pathlib import Path
from typing import Self

from fencepost.base.text import printable_lines
from fencepost.findings.accepted import Key, Sighting
from fencepost.findings.reproducer_files import ReproducerFile, free_path, read_origins
from fencepost.web.data.findings import Finding
from fencepost.web.data.results import Results
from fencepost.web.data.rules import Rule
from fencepost.web.explanation.regression_tests.known import known_errors
from fencepost.web.explanation.regression_tests.source import examination_lines
from fencepost.web.reporting.causes import key_of
from fencepost.web.reporting.reach import Reach

PREFIX = "regression_"  # the next run of pytest must not collect these
MAX_NAME_LENGTH = 60


@dataclass(frozen=True)
class _Origin:
    """The finding for which a regression test was written."""

    key: Key
    sighting: Sighting

    @classmethod
    def of(cls, finding: Finding, reach: Reach) -> Self:
        return cls(key_of(finding, reach.scope.root), reach.sighting_of([finding]))

    @classmethod
    def parse(cls, text: str) -> Self | None:
        try:
            key, (endpoints, tests, is_pair, budget) = json.loads(text)
            sighting = Sighting(endpoints=tuple(endpoints), tests=tuple(tests), is_pair=is_pair, budget=budget)
            return cls(Key(*key), sighting)
        except ValueError, TypeError:
            return None

    def render(self) -> str:
        return json.dumps(astuple(self))


def files_to_keep(findings: Iterable[Finding], directory: Path, reach: Reach) -> list[Path]:
    """Return those of earlier runs whose finding this one has neither written a new test for, nor looked for."""
    renewed = [_Origin.of(finding, reach) for finding in findings]

    def is_obsolete(old: _Origin | None) -> bool:
        if old is None or any(map(reach.scope.is_gone, old.sighting.tests)):
            return reach.is_full
        if any(new.key == old.key and new.sighting.tests == old.sighting.tests for new in renewed):
            return True
        return reach.is_complete and reach.has_looked_for(old.sighting, old.key.hazard)

    return [path for path, text in read_origins(directory, PREFIX).items() if not is_obsolete(_Origin.parse(text))]


def regression_files(
    findings: Iterable[Finding], directory: Path, reach: Reach, kept: Collection[Path]
) -> dict[Key, ReproducerFile]:
    files: dict[Key, ReproducerFile] = {}
    for finding in findings:
        location = finding.diagnostic.location
        name = location.function if location else finding.endpoints[0]
        stem = f"{PREFIX}{name[:MAX_NAME_LENGTH]}_{finding.symptom}".lower()
        path = free_path(directory, stem, files.values(), kept)
        origin = _Origin.of(finding, reach)
        code = [finding.regression_test.rstrip()]
        if all(_has_all_findings(reach.results, endpoint) for endpoint in finding.endpoints):
            code += examination_lines(known_errors(_other_findings(finding, reach)))
        files[origin.key] = ReproducerFile(path, printable_lines(code), origin.render())
    return files


def _has_all_findings(results: Results, name: str) -> bool:
    """Return whether the results have all that an examination of an endpoint finds. If not, nothing counts as new."""
    endpoint = None if name in results.elsewhere else results.endpoints.get(name)
    if endpoint is None or not endpoint.examined_requests or endpoint.dismissals[Rule.SAFE_CALLER]:
        return False
    if any(finding.rule is Rule.CALLER and name in finding.endpoints for finding in results.findings):
        return False
    return results.is_complete or not endpoint.obstacles


def _other_findings(finding: Finding, reach: Reach) -> list[Finding]:
    """Return the findings at the same endpoints, except the errors that share the regression test of this one."""
    root = reach.scope.root
    nearby = [each for each in reach.results.findings if set(each.endpoints) & set(finding.endpoints)]
    return [each for each in nearby if not each.is_harmful or key_of(each, root) != key_of(finding, root)]
