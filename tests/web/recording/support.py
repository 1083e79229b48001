"""Computes the impact of an edit without a repository."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.web.recording.edits.git import WorkingTree
from fencepost.web.recording.edits.impact import Impact, impact_of


@dataclass(frozen=True)
class EditedTree(WorkingTree):
    def read_old(self, file: str) -> bytes:
        return self.read(file).replace(b"new", b"old")


def impact_in(directory: Path, files: Mapping[str, str]) -> Impact:
    """A file has changed if it contains ``new``, which used to be ``old``."""
    for name, source in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(source)
    changed = [name for name, source in files.items() if "new" in source]
    return impact_of(EditedTree(directory, "", list(files), changed, former_modes={}), ["test_*.py"])
