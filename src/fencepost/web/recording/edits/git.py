"""Asks Git which files differ from a revision."""

import os
import subprocess
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line


@dataclass(frozen=True)
class WorkingTree:
    """The files of a repository, by their paths from its root."""

    root: Path
    commit: str
    """The revision with which they are compared."""
    files: Sequence[str]
    """The files that Git does not ignore, and the deleted ones."""
    changed: Sequence[str]
    added: Collection[str]
    """The changed files that the revision does not have."""

    def read(self, file: str) -> bytes:
        """Return the current content, which is empty for a deleted file."""
        path = self.root / file
        return path.read_bytes() if path.is_file() else b""

    def read_old(self, file: str) -> bytes:
        """Return the content at the revision, which is empty for an added file."""
        if file in self.added or (self.root / file).is_dir():  # a directory is a submodule
            return b""
        return _git(self.root, "cat-file", "blob", f"{self.commit}:{file}")


def working_tree(revision: str, directory: Path) -> WorkingTree:
    """Compare the working tree with a revision. A file that is neither tracked nor ignored counts as new."""
    root = Path(os.fsdecode(_git(directory, "rev-parse", "--show-toplevel")).removesuffix("\n"))
    try:
        commit = _git(root, "rev-parse", "--verify", "--end-of-options", f"{revision}^{{commit}}").decode().strip()
    except ConfigError:
        raise ConfigError(
            f"--fencepost-changed: Git does not know the revision {revision!r}; in a shallow clone, fetch it first"
        ) from None
    diff = ("diff", "--name-only", "-z", "--no-renames")
    old = _names(_git(root, *diff, "--diff-filter=a", commit, "--"))
    new = _names(_git(root, *diff, "--diff-filter=A", commit, "--"))
    new += _names(_git(root, "ls-files", "-z", "--others", "--exclude-standard"))
    files = {*old, *new, *_names(_git(root, "ls-files", "-z", "--recurse-submodules"))}
    return WorkingTree(root.resolve(), commit, sorted(files), sorted({*old, *new}), set(new) - set(old))


def _names(output: bytes) -> list[str]:
    return [os.fsdecode(name) for name in output.split(b"\0") if name]


def _git(directory: Path, *arguments: str) -> bytes:
    try:
        process = subprocess.run(["git", *arguments], cwd=directory, capture_output=True, check=False)  # noqa: S603, S607
    except OSError as error:
        raise ConfigError(f"--fencepost-changed needs Git ({error})") from None
    if process.returncode:
        raise ConfigError(f"--fencepost-changed: {one_line(process.stderr.decode(errors='replace').strip())}")
    return process.stdout
