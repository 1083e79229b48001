"""Saves the files that show a bug, such as the contents of the disk after a power loss."""

import io
import shutil
import tarfile
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.findings.report_files import uploadable_name
from fencepost.gate.report.grouping import Group


@dataclass(frozen=True)
class EvidenceFiles:
    """The files of one bug, under their exact names, which the code under test needs in order to open them."""

    directory: Path
    technique: str
    """The technique that left the files in this state."""
    files: Mapping[str, bytes]
    """The contents of each file, by its path within the directory."""

    @property
    def location(self) -> Path:
        """The directory, or an archive in its place if the name of a file would prevent an upload of the results."""
        is_uploadable = all(uploadable_name(name) == name for name in self.files)
        return self.directory if is_uploadable else self._archive

    @property
    def _archive(self) -> Path:
        return self.directory.with_name(f"{self.directory.name}.tar")

    def write(self) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
        self._archive.unlink(missing_ok=True)
        if self.location == self.directory:
            self._write_directory()
        else:
            self._write_archive()

    def _write_archive(self) -> None:
        with tarfile.open(self._archive, "w") as archive:
            for name, content in self.files.items():
                member = tarfile.TarInfo(name)
                member.size = len(content)
                member.mtime = int(time.time())  # tar warns about the default, which is in 1970
                archive.addfile(member, io.BytesIO(content))

    def _write_directory(self) -> None:
        for name, content in self.files.items():
            path = self.directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)


def collect_evidence(groups: Iterable[Group], results: Path) -> dict[Group, EvidenceFiles]:
    """Return the files of each bug that has any, each with a place of its own within ``results``."""
    evidence = {}
    uses: Counter[str] = Counter()
    for group in groups:
        for outcome in (group.best, *group.others):
            finding = outcome.result.finding
            if finding and finding.files:
                file = outcome.file.removesuffix(".py").strip("/").replace("/", "-")
                name = uploadable_name(f"disk-{file}-{outcome.check.technique}")
                uses[name] += 1
                suffix = f"-{uses[name]}" if uses[name] > 1 else ""
                evidence[group] = EvidenceFiles(results / f"{name}{suffix}", outcome.check.technique, finding.files)
                break
    return evidence
