"""A temporary copy of the project as it is at the base revision."""

import contextlib
import inspect
import os
import re
import shutil
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath

from fencepost.base.errors import ConfigError
from fencepost.web.data.project import is_migration_file
from fencepost.web.recording.edits.files import is_set_up, set_up_in
from fencepost.web.recording.edits.git import Mode, WorkingTree

MAX_IGNORED_FILES = 1000
MAX_IGNORED_BYTES = 50 * 2**20
"""What Git ignores is copied up to these limits: ``.env`` and ``instance/`` are, but ``node_modules/`` is not."""


class Checkout:
    """The copy. Creating it raises ``ConfigError`` if it cannot stand for the base."""

    def __init__(self, tree: WorkingTree, directory: Path) -> None:
        self.tree = tree
        self.root = directory.resolve() / tree.root.name  # a project may import itself by that name
        self._left_out: list[Path] = []
        edited = [file for file in sorted(tree.former_modes) if not tree.is_added(file)]
        for file in edited:
            _require_restorable(tree, file)
        self.take(sorted(set(tree.files).difference(tree.former_modes, tree.aliases)))
        for file in edited:
            self._restore(file, tree.former_modes[file])
        for name in tree.ignored:
            self._take_ignored(name)

    def take(self, files: Iterable[str]) -> None:
        """Copy files as they are in the user's checkout."""
        for file in files:
            source = self.tree.root / file
            if source.is_symlink():
                self._link(file, os.readlink(source))
            elif source.is_file():
                shutil.copy2(source, self._vacate(file))

    def translate(self, text: str) -> str:
        """Replace each path into the user's checkout, as in ``sqlite:////home/ada/shop/test.db``, by the copy's."""

        def replace(match: re.Match[str]) -> str:
            if any(map(Path(match[0]).is_relative_to, self._left_out)):  # such as a virtual environment
                return match[0]
            return f"{self.root}{match[1] or ''}"

        return re.sub(rf"(?<![\w.]){re.escape(str(self.tree.root))}(/[^\s:;,]*)?(?![\w.-])", replace, text)

    def import_path(self) -> list[str]:
        """Return the directories of the copy from which to import the project, however it is installed."""
        entries = [self.translate(os.path.realpath(entry)) for entry in sys.path]
        entries = [entry for entry in entries if Path(entry).is_relative_to(self.root)]
        return list(dict.fromkeys([*entries, *map(str, self._source_directories())]))

    def _source_directories(self) -> Iterator[Path]:
        """Yield where the imported packages of the project are, such as ``src``. They may be installed copies."""
        files = set(self.tree.files)
        for file in map(PurePosixPath, sorted(files)):
            package = file.parent if file.name == "__init__.py" else file.with_suffix("")
            if file.suffix != ".py" or str(package.parent / "__init__.py") in files:
                continue
            origin = inspect.getattr_static(sys.modules.get(package.name), "__file__", None)
            if (
                isinstance(origin, str)
                and os.path.isfile(origin)
                and Path(origin).read_bytes() == self.tree.read(str(file))
            ):
                yield self.root / package.parent

    def _restore(self, file: str, mode: Mode) -> None:
        content = self.tree.read_old(file)
        if mode is Mode.LINK:
            self._link(file, os.fsdecode(content))
            return
        path = self._vacate(file)
        path.write_bytes(content)
        path.chmod(0o755 if mode is Mode.EXECUTABLE else 0o644)

    def _take_ignored(self, name: str) -> None:
        """Copy an ignored file or directory. A link to it would let the tests of the base write to the original."""
        source = self.tree.root / name
        if source.name == "__pycache__" or os.path.lexists(self.root / name):
            return
        files = _small_contents(source)
        if files is None:
            self._left_out.append(source)
            return
        if source.is_dir() and not source.is_symlink():
            (self.root / name).mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(OSError):  # it may belong to another user
            self.take(str(file.relative_to(self.tree.root)) for file in files)

    def _link(self, file: str, target: str) -> None:
        original = os.path.normpath((self.tree.root / file).parent / target)
        self._vacate(file).symlink_to(self.translate(original))

    def _vacate(self, file: str) -> Path:
        """Return the path of a file in the copy, ready to be written without following a link out of it."""
        path = self.root / file
        if not path.parent.resolve().is_relative_to(self.root):
            raise ConfigError(f"{file} is behind a link there")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        return path


def _require_restorable(tree: WorkingTree, file: str) -> None:
    """Raise ``ConfigError`` if putting back a changed file does not undo the change."""
    if tree.is_directory(file):
        raise ConfigError(f"{file} has changed, and is a submodule or leads to a directory")
    if is_set_up(file):
        old = tree.read_old(file)
        new = tree.read(file)
        # The installed packages still suit the base after a line was added, but not after a version was raised.
        if set_up_in(file, old) != set_up_in(file, new) and not set(old.splitlines()) <= set(new.splitlines()):
            raise ConfigError(f"{file} has changed, so it may need other packages than those installed")
    if is_migration_file(file) and not os.path.lexists(tree.root / file):
        raise ConfigError(f"it would apply {file} to a test database that may be kept")


def _small_contents(path: Path) -> list[Path] | None:
    """Return the files at or below a path, without compiled modules. None if they are too much, or an environment."""
    if (path / "pyvenv.cfg").exists() or Path(sys.prefix).resolve().is_relative_to(path):
        return None
    files = []
    size = 0
    for file in path.rglob("*") if path.is_dir() and not path.is_symlink() else [path]:
        if file.suffix == ".pyc" or not (file.is_symlink() or file.is_file()):
            continue
        files.append(file)
        size += file.lstat().st_size
        if len(files) > MAX_IGNORED_FILES or size > MAX_IGNORED_BYTES:
            return None
    return files
