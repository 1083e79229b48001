"""Asks Git which files differ from a revision. No configuration of Git may hide one.

Git names the target of a symbolic link, whereas Python and the frameworks name the link. So a file is also listed under
each *alias* that a link gives it, and has changed under that name, too.
"""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import partial
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line

_DIFF = ("-c", "diff.autoRefreshIndex=true", "diff", "--raw", "-z", "--no-renames", "--ignore-submodules=untracked")
"""The untracked files of a submodule do not count, since a test run leaves some there."""
_VARIABLES_OF_HOOKS = ("GIT_DIR", "GIT_COMMON_DIR", "GIT_INDEX_FILE")
_VARIABLES_OF_REPOSITORY = (*_VARIABLES_OF_HOOKS, "GIT_WORK_TREE", "GIT_OBJECT_DIRECTORY", "GIT_PREFIX")
_PLAIN_GIT = (
    *("-c", "core.splitIndex=false", "-c", "core.sparseCheckout=false", "-c", "core.fsmonitor=false"),
    *("-c", f"core.hooksPath={os.devnull}"),
)
"""With these options, Git writes an index as one whole file, and calls neither a daemon nor a hook."""


class Mode(StrEnum):
    """What a path is to Git."""

    NOTHING = "000000"
    REGULAR = "100644"
    EXECUTABLE = "100755"
    LINK = "120000"
    SUBMODULE = "160000"


@dataclass(frozen=True)
class WorkingTree:
    """The files of a repository, by their paths from its root."""

    root: Path
    commit: str
    """The revision with which they are compared."""
    files: Sequence[str]
    """The files that Git does not ignore, the deleted ones, and the aliases."""
    changed: Sequence[str]
    former_modes: Mapping[str, Mode]
    """What each changed file, other than an alias, is at the revision."""
    ignored: Sequence[str] = ()
    """The ignored files, and the directories that have nothing else."""
    aliases: Collection[str] = ()
    originals: Mapping[str, str] = field(default_factory=dict)
    """The file for which each changed alias stands."""

    def is_added(self, file: str) -> bool:
        return self.former_modes.get(file) is Mode.NOTHING

    def is_directory(self, file: str) -> bool:
        """Return whether a changed file is or was a whole directory, whose content Git does not list."""
        path = self.root / file
        former_mode = self.former_modes.get(file)
        return path.is_dir() or former_mode is Mode.SUBMODULE or (former_mode is Mode.LINK and not path.is_file())

    def read(self, file: str) -> bytes:
        """Return the current content, which is empty for a deleted file."""
        path = self.root / file
        return path.read_bytes() if path.is_file() else b""

    def read_old(self, file: str) -> bytes:
        """Return the content at the revision, which is empty for an added file and for a directory."""
        file = self.originals.get(file, file)
        if self.is_added(file) or self.is_directory(file):
            return b""
        return _git(self.root, "cat-file", "--filters", f"{self.commit}:{file}")

    def check_out(self, files: Sequence[str], directory: Path) -> None:
        """Create a repository whose ``HEAD`` is the revision, and write these files of it.

        It borrows the user's objects, and has the tags, since a project may ask Git for its version. ``git worktree``
        would write to the user's repository, and ``git clone`` would leave a fetched commit of a shallow one behind.
        """
        object_format, common = _lines(_git(self.root, "rev-parse", "--show-object-format", "--git-common-dir"))
        original = self.root / common
        directory.mkdir(parents=True)
        own = partial(_git, directory, *_PLAIN_GIT, environment=without_repository(os.environ))
        own("init", "--template=", f"--object-format={object_format}")
        Path(directory, ".git/objects/info/alternates").write_bytes(os.fsencode(f"{original}/objects\n"))
        with contextlib.suppress(FileNotFoundError):
            shutil.copy(original / "shallow", directory / ".git")
        tags = _git(self.root, "for-each-ref", "--format=create %(refname) %(objectname)", "refs/tags")
        own("update-ref", "--stdin", stdin=tags)
        own("update-ref", "--no-deref", "HEAD", self.commit)

        # These two run in the user's repository, for its filters, but with the index of the new one.
        environment = _environment(self.root) | {"GIT_INDEX_FILE": f"{directory}/.git/index"}
        users = partial(_git, self.root, *_PLAIN_GIT, environment=environment)
        users("read-tree", "--no-recurse-submodules", self.commit)
        names = b"".join(os.fsencode(file) + b"\0" for file in files)
        users("checkout-index", f"--prefix={directory}/", "-z", "--stdin", stdin=names)


def working_tree(revision: str, directory: Path) -> WorkingTree:
    """Compare the working tree with a revision. A file that is neither tracked nor ignored counts as new."""
    root = Path(os.fsdecode(_git(directory, "rev-parse", "--show-toplevel")).removesuffix("\n")).resolve()
    try:
        commit = _git(root, "rev-parse", "--verify", "--end-of-options", f"{revision}^{{commit}}").decode().strip()
    except ConfigError:
        raise ConfigError(
            f"--fencepost-changed: Git does not know the revision {revision!r}; in a shallow clone, fetch it first"
        ) from None
    modes = dict(_hidden_edits(root)) | _former_modes(root, commit)
    changed = set(modes)
    files = {*changed, *_list(root, "--recurse-submodules")}
    ignored = _list(root, "--others", "--ignored", "--exclude-standard", "--directory")  # `local.py` may be a link
    links = [each for each in (*files, *ignored) if os.path.islink(f"{root}/{each}")]
    aliases = set(_aliases(root, files, links))
    by_target = {os.path.realpath(root / file): file for file in sorted(changed)}
    targets = {alias: os.path.realpath(root / alias) for alias in aliases - changed}
    originals = {alias: by_target[target] for alias, target in targets.items() if target in by_target}
    return WorkingTree(
        root,
        commit,
        sorted(files | aliases),
        sorted({*changed, *originals}),
        modes,
        ignored=ignored,
        aliases=aliases - files,
        originals=originals,
    )


def _former_modes(root: Path, commit: str) -> dict[str, Mode]:
    """Return the mode that each changed file has at the revision."""
    fields = _fields(_git(root, *_DIFF, commit, "--"))  # such as `:100644 000000 5f1a 0000 D`, and then the name
    modes = {name: Mode(header[1:7]) for header, name in zip(fields[::2], fields[1::2], strict=True)}
    return dict.fromkeys(_list(root, "--others", "--exclude-standard"), Mode.NOTHING) | modes


def _hidden_edits(root: Path) -> Iterator[tuple[str, Mode]]:
    """Yield the edited files that ``git diff`` does not read, because of ``assume-unchanged`` or ``skip-worktree``."""
    for entry in _list(root, "-v", "--stage"):
        header, _, file = entry.partition("\t")
        tag, mode, blob, _ = header.split()
        is_unread = tag.islower() or tag == "S"
        if not is_unread or mode == Mode.LINK or not (root / file).is_file():
            continue
        if _git(root, "hash-object", "--", file).decode().strip() != blob:
            yield file, Mode(mode)


def _aliases(root: Path, files: Collection[str], links: Sequence[str]) -> Iterator[str]:
    """Yield each link to a file of the repository, and the names that a link to a directory gives to its files."""
    for link in links:
        target = Path(os.path.realpath(root / link))
        if not target.is_relative_to(root):
            continue
        name = target.relative_to(root).as_posix()
        if name in files:
            yield link
        elif target.is_dir():
            prefix = "" if target == root else f"{name}/"
            yield from (f"{link}/{file.removeprefix(prefix)}" for file in files if file.startswith(prefix))


def _list(root: Path, *options: str) -> list[str]:
    return _fields(_git(root, "ls-files", "-z", *options))


def _fields(output: bytes) -> list[str]:
    return [os.fsdecode(each) for each in output.split(b"\0") if each]


def _lines(output: bytes) -> list[str]:
    return os.fsdecode(output).splitlines()


def _git(directory: Path, *arguments: str, environment: Mapping[str, str] | None = None, stdin: bytes = b"") -> bytes:
    command = ["git", *arguments]
    environment = environment or _environment(directory)
    try:
        process = subprocess.run(command, cwd=directory, env=environment, input=stdin, capture_output=True, check=False)  # noqa: S603
    except OSError as error:
        raise ConfigError(f"--fencepost-changed needs Git ({error})") from None
    if process.returncode:
        raise ConfigError(f"--fencepost-changed: {one_line(process.stderr.decode(errors='replace').strip())}")
    return process.stdout


def _environment(directory: Path) -> dict[str, str]:
    """Leave out what Git exports to its hooks. With only ``GIT_DIR``, it would take any directory for the root.

    The variables stay if they are the user's way to say where the repository is.
    """
    can_be_found = any((each / ".git").exists() for each in (directory, *directory.parents))
    if "GIT_WORK_TREE" in os.environ or not can_be_found:
        return dict(os.environ)
    return {name: value for name, value in os.environ.items() if name not in _VARIABLES_OF_HOOKS}


def without_repository(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables for a process that is to work in another repository than the user's."""
    return {name: value for name, value in environment.items() if name not in _VARIABLES_OF_REPOSITORY}
