"""Saves the files that show a bug, such as the contents of the disk after a power loss."""

import shutil
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.gate.report.grouping import Group


@dataclass(frozen=True)
class EvidenceFiles:
    directory: Path
    technique: str
    """The technique that left the files in this state."""
    files: Mapping[str, bytes]
    """The contents of each file, by its path within the directory."""

    def write(self) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
        for name, content in self.files.items():
            path = self.directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)


def collect_evidence(groups: Iterable[Group], results: Path) -> dict[Group, EvidenceFiles]:
    """Return the files of each bug that has any, each in a directory of its own within ``results``."""
    evidence = {}
    uses: Counter[str] = Counter()
    for group in groups:
        for outcome in (group.best, *group.others):
            finding = outcome.result.finding
            if finding and finding.files:
                file = outcome.file.removesuffix(".py").strip("/").replace("/", "-")
                name = f"disk-{file}-{outcome.check.technique}"
                uses[name] += 1
                suffix = f"-{uses[name]}" if uses[name] > 1 else ""
                evidence[group] = EvidenceFiles(results / f"{name}{suffix}", outcome.check.technique, finding.files)
                break
    return evidence
