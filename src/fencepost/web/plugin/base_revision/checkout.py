"""A temporary copy of the project as it is at the base revision.

Git writes the files that have changed, with the user's filters. The others are copied from the user's checkout. That
way Git downloads nothing for them, as Git LFS would, and a sparse checkout and the submodules stay as they are.
"""

import contextlib
import inspect
import os
import re
import shutil
import sys
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from fencepost.base.errors import ConfigError
from fencepost.storage.sqlite.files import is_database
from fencepost.web.recording.edits.git import WorkingTree

MAX_BYTES = 50 * 2**20
"""The limit for the whole copy. Beyond it, a tracked file is a link to the original, and an ignored one is left out."""
MAX_IGNORED_FILES = 1000
"""An ignored directory with more files, such as ``node_modules``, is left out without being read to its end."""

_START_OF_PATH = r"(?:^|(?<=[\s=,;'\"])|(?<=:)(?!//)|(?P<url>\bfile://|\bsqlite[\w+]*:///))"
"""What precedes a whole path, as in ``--ds=/app``, ``/bin:/app`` and ``sqlite:////app``, but not in ``http://app``."""


class _Entry(NamedTuple):
    """A tracked file, or an ignored file or directory. The entries are copied in their natural order."""

    is_data: bool
    """False for a tracked module. That must be a real file, since it may resolve its path to find the project."""
    size: int
    name: str
    files: list[str]
    is_ignored: bool


class Checkout:
    """The copy. Creating it raises ``ConfigError`` if that is not possible.

    ``written`` are the paths that the first run has written. Without ``takes_databases``, ignored SQLite files are
    left out, so that the base must create its own.
    """

    def __init__(
        self, tree: WorkingTree, directory: Path, *, written: Collection[str] = (), takes_databases: bool = True
    ) -> None:
        self.tree = tree
        self.root = directory.resolve() / tree.root.name  # a project may import itself by that name
        self._written = written
        self._takes_databases = takes_databases
        self._left_out: list[Path] = []

        edited = [file for file in sorted(tree.former_modes) if not tree.is_added(file)]
        for file in filter(tree.is_directory, edited):
            raise ConfigError(f"{file} has changed, and is a submodule or leads to a directory")
        tree.check_out(edited, self.root)
        for file in edited:
            if (self.root / file).is_symlink():
                self._link(file, os.readlink(self.root / file))
        self._copy_the_rest(MAX_BYTES - sum((self.root / file).lstat().st_size for file in edited))

    def take(self, files: Iterable[str]) -> None:
        """Copy files as they are in the user's checkout."""
        for file in files:
            source = self.tree.root / file
            if source.is_symlink():
                self._link(file, os.readlink(source))
            elif source.is_file():
                shutil.copy2(source, self._vacate(file))

    def translate(self, text: str) -> str:
        """Replace each path into the user's checkout, as in ``sqlite:////home/ada/shop/test.db``, by the copy's.

        If the checkout is ``/app``, then ``/app/login`` is probably a URL. So the file must exist, or have existed.
        """

        def replace(match: re.Match[str]) -> str:
            candidates = (match["path"], text[match.start("path") :])  # the latter for a name with a space
            is_file = match["url"] or any(os.path.lexists(each) or each in self._written for each in candidates)
            return f"{match['url'] or ''}{self._counterpart(match['path'])}" if is_file else match[0]

        path = rf"(?P<path>{re.escape(str(self.tree.root))}(/[^\s:;,?'\"]*)?)(?![\w.-])"
        return re.sub(_START_OF_PATH + path, replace, text)

    def import_path(self) -> list[str]:
        """Return the directories of the copy from which to import the project, however it is installed."""
        entries = [self._counterpart(os.path.realpath(entry)) for entry in sys.path]
        entries = [entry for entry in entries if Path(entry).is_relative_to(self.root)]
        return list(dict.fromkeys([*entries, *map(str, self._source_directories())]))

    def _counterpart(self, path: str) -> str:
        """Return the copy's path for one in the user's checkout. Keep any other, such as in a virtual environment."""
        if not Path(path).is_relative_to(self.tree.root) or any(map(Path(path).is_relative_to, self._left_out)):
            return path
        return f"{self.root}{path.removeprefix(str(self.tree.root))}"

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

    def _copy_the_rest(self, room_bytes: int) -> None:
        """Copy what has not changed, and what Git ignores, such as ``.env``. The smallest come first."""
        fitting = []
        for entry in sorted([*self._unchanged_entries(), *self._ignored_entries()]):
            room_bytes -= entry.size
            if room_bytes >= 0:
                fitting.append(entry)
            elif entry.is_ignored:
                self._left_out.append(self.tree.root / entry.name)
            elif entry.is_data:
                self._vacate(entry.name).symlink_to(self.tree.root / entry.name)  # the sandbox refuses to write there
            else:
                raise ConfigError(f"its modules and its changed files exceed {MAX_BYTES // 2**20} MiB")
        for entry in fitting:  # only now is it known which links lead to something that is left out
            if not entry.is_ignored:
                self.take(entry.files)
                continue
            with contextlib.suppress(OSError):  # it may belong to another user
                if entry.name.endswith("/"):
                    (self.root / entry.name).mkdir(parents=True, exist_ok=True)
                self.take(entry.files)

    def _unchanged_entries(self) -> Iterator[_Entry]:
        for file in set(self.tree.files).difference(self.tree.former_modes, self.tree.aliases):
            with contextlib.suppress(FileNotFoundError):  # it is outside of a sparse checkout
                size = (self.tree.root / file).lstat().st_size
                yield _Entry(not file.endswith(".py"), size, file, [file], is_ignored=False)

    def _ignored_entries(self) -> Iterator[_Entry]:
        for name in self.tree.ignored:
            source = self.tree.root / name
            if source.name == "__pycache__" or os.path.lexists(self.root / name):
                continue
            paths = _contents(source)
            if paths is None:
                self._left_out.append(source)
                continue
            paths = [path for path in paths if self._takes_databases or not is_database(path)]
            size = sum(path.lstat().st_size for path in paths)
            files = [str(path.relative_to(self.tree.root)) for path in paths]
            yield _Entry(is_data=True, size=size, name=name, files=files, is_ignored=True)

    def _link(self, file: str, target: str) -> None:
        original = os.path.normpath((self.tree.root / file).parent / target)
        self._vacate(file).symlink_to(self._counterpart(original))

    def _vacate(self, file: str) -> Path:
        """Return the path of a file in the copy, ready to be written without following a link out of it."""
        path = self.root / file
        if not path.parent.resolve().is_relative_to(self.root):
            raise ConfigError(f"{file} is behind a link there")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        return path


def _contents(path: Path) -> list[Path] | None:
    """Return the files at or below a path, without compiled modules. None if they are too many, or an environment."""
    if (path / "pyvenv.cfg").exists() or Path(sys.prefix).resolve().is_relative_to(path):
        return None
    files = []
    for file in path.rglob("*") if path.is_dir() and not path.is_symlink() else [path]:
        if file.suffix != ".pyc" and (file.is_symlink() or file.is_file()):
            files.append(file)
        if len(files) > MAX_IGNORED_FILES:
            return None
    return files
