"""Asks Git which files differ from a revision."""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line


@dataclass(frozen=True)
class ChangedFile:
    path: Path
    name: str
    """Relative to the root of the repository."""
    old_source: bytes
    """Empty unless it is a Python file that the revision has."""


def changed_files(revision: str, directory: Path) -> list[ChangedFile]:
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
    sources = {name: _git(root, "cat-file", "blob", f"{commit}:{name}") for name in old if name.endswith(".py")}
    return [ChangedFile((root / name).resolve(), name, sources.get(name, b"")) for name in sorted({*old, *new})]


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
