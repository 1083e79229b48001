"""Gives a run a home directory of its own, in which all of the real one can still be read.

It begins with a symbolic link to each entry of the real one. Just before Python code changes something in a hidden
entry, each link on the way is replaced by a shallow copy:

    before writing ~/.fonts/list     afterward
    home/Documents -> real           home/Documents -> real
    home/.fonts -> real              home/.fonts/serif.ttf -> real
                                     home/.fonts/list

The copy is neither reset nor checked. So a call may change only the cache directory, which by definition holds nothing
that matters. The rest is open only to imports, during which many libraries create their settings. A file that an import
leaves open would let a call write after all, so that is refused.

Any other write through a link ends at a real file, so the sandbox refuses it as usual. That includes the user's
documents, and whatever C code writes first. A path that the user has allowed stays a link, and so really changes.
"""

import contextlib
import fcntl
import os
import shlex
import shutil
import site
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.base.call_sites import frames_from
from fencepost.base.callers import calling_line
from fencepost.base.host.descriptors import open_descriptors, path_of_descriptor
from fencepost.base.notices import Topic, post
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook, audited_frame
from fencepost.drivers.files.calls import FileVerb
from fencepost.drivers.files.events import FILE_EVENTS, file_events
from fencepost.drivers.files.patch import ignoring_files
from fencepost.sandbox.audit import SQLITE_SUFFIXES, WRITING_FLAGS, Sandbox, database_path, real_path
from fencepost.sandbox.c_code import is_listing
from fencepost.sandbox.descriptors import describe
from fencepost.sandbox.diversion import divert
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Resource

BASE_DIRECTORIES = {
    "XDG_CACHE_HOME": ".cache",
    "XDG_CONFIG_HOME": ".config",
    "XDG_DATA_HOME": ".local/share",
    "XDG_STATE_HOME": ".local/state",
}
_CACHES = (".cache", ".xdg_cache_home")
MAX_COPIED_BYTES = 64 * 2**20
"""The run's directory may be in memory. A larger file stays a link."""
MAX_ENTRIES_IN_ADVANCE = 200
"""Each process that loads a check file has a home, so a directory with more is copied only when it is written."""


def home_of(permit: Permit) -> str:
    """Return the directory, with a slash at its end."""
    return f"{permit.directory}/home/"


def create_home(permit: Permit) -> tuple[Permit, dict[str, str]]:
    """Create the directory. Return the permit with its ``originals``, and the variables that lead to it."""
    real_home = os.path.abspath(os.path.expanduser("~"))
    if permit.allows_path(real_path(real_home)):
        return permit, {}
    home = Path(home_of(permit))
    _link_entries(Path(real_home), home)
    variables = {"HOME": str(home), "PYTHONUSERBASE": site.getuserbase()}
    originals = {str(home): real_home}
    for variable, name in BASE_DIRECTORIES.items():
        directory = home / name
        if elsewhere := os.environ.get(variable):
            directory = home / f".{variable.lower()}"
            originals[str(directory)] = os.path.abspath(elsewhere)
            directory.unlink(missing_ok=True)  # a run within a run has linked that of the outer one
            directory.symlink_to(originals[str(directory)])
            variables[variable] = str(directory)
        _copy_in_advance(permit, directory)
    for own, original in originals.items():
        _link_allowed_paths(permit, Path(own), Path(original))
    return replace(permit, originals=originals), variables


def may_change_home(permit: Permit, path: str) -> bool:
    """Return whether the code may now change this path of the run's home. Only a command checks what it stores."""
    is_cache = path.removeprefix(home_of(permit)).partition("/")[0] in _CACHES
    return is_cache or not permit.has_options or _is_importing()


def open_data_files(permit: Permit) -> Iterator[str]:
    """Yield the files in the run's home that are open for writing, but that a call would not be allowed to open."""
    for descriptor in open_descriptors():
        path = path_of_descriptor(descriptor)
        if path.startswith(home_of(permit)) and not may_change_home(permit, path):
            file = describe(descriptor, os.fstat(descriptor))
            if file and not file.is_log and not file.is_deleted:
                yield permit.original_of(path)


def _is_importing() -> bool:
    """The gate and the harness run the user's file themselves, and not through ``importlib``."""
    names = (frame.f_globals.get("__name__") for frame in frames_from(audited_frame()))
    return is_listing() or "importlib._bootstrap" in names


def _copy_in_advance(permit: Permit, base_directory: Path) -> None:
    """A library may resolve the path of its directory before it writes there, as matplotlib does."""
    _copy_links(permit, base_directory)
    if base_directory.is_symlink() or not base_directory.is_dir():
        return
    for directory in list(base_directory.iterdir()):
        with contextlib.suppress(OSError):  # it is a file, or cannot be read
            if len(os.listdir(directory)) <= MAX_ENTRIES_IN_ADVANCE:
                _copy_links(permit, directory)


def _link_allowed_paths(permit: Permit, own: Path, original: Path) -> None:
    """What exists has a link already. What does not would otherwise be created in the run's home."""
    for path in map(Path, permit.policy.paths):
        if path.is_relative_to(original) and not os.path.lexists(link := own / path.relative_to(original)):
            _copy_links(permit, link.parent)
            if real_path(str(link.parent)) == str(link.parent):  # or it is within a directory that stays a link
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(path)


def _copy_links(permit: Permit, path: Path) -> None:
    """Replace each link on the way to a hidden path by a shallow copy, unless it leads to an exception."""
    current = Path(home_of(permit))
    names = path.relative_to(current).parts
    if not names or not names[0].startswith("."):
        return
    for name in names:
        current /= name
        if not current.is_symlink():
            continue
        original = Path(real_path(str(current)))
        if permit.allows_path(str(original)) or (original.is_file() and original.stat().st_size > MAX_COPIED_BYTES):
            return
        if original.is_dir():
            current.unlink()
            _link_entries(original, current)
        elif original.is_file():
            current.unlink()
            shutil.copy2(original, current)
        elif original.exists():  # such as a socket
            return
        else:
            current.unlink()


def _link_entries(original: Path, copy: Path) -> None:
    copy.mkdir(mode=0o700)
    with contextlib.suppress(OSError):  # a container may have no home, or one that cannot be read
        for entry in original.iterdir():
            (copy / entry.name).symlink_to(entry.absolute())


@contextlib.contextmanager
def copying_on_write(sandbox: Sandbox) -> Iterator[None]:
    """Enter this before ``sandbox.watching``, so that its hook comes first."""
    changes = FILE_EVENTS.keys() - file_events(FileVerb.LIST)
    with audit_hook(_CopyOnWrite(sandbox).on_event, [*changes, "open", "shutil.rmtree", "sqlite3.connect"]):
        yield


class _ThreadState(threading.local):
    is_copying = False


class _CopyOnWrite:
    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self._home = home_of(sandbox.permit)
        self._thread = _ThreadState()
        self._has_warned = False

    def on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        paths = [os.path.normpath(path) for path in _changed_paths(event, arguments) if path.startswith(self._home)]
        if not paths or not self._sandbox.applies() or self._thread.is_copying:
            return
        with self._exclusively():
            for path in paths:
                if path.startswith(self._home):  # it may have had ".."
                    self._prepare(event, path)

    def _prepare(self, event: str, path: str) -> None:
        permit = self._sandbox.permit
        if may_change := may_change_home(permit, path):
            _copy_links(permit, Path(path))
        real = real_path(path)
        if real.startswith(self._home):
            if may_change and event != "os.mkdir":
                self._warn(path)
        elif permit.allows_path(real) and not os.path.lexists(real):  # the link leads nowhere yet
            os.makedirs(os.path.dirname(real), exist_ok=True)
            if event == "os.mkdir":
                divert("mkdir", lambda mkdir, *_, **__: mkdir(real))

    @contextlib.contextmanager
    def _exclusively(self) -> Iterator[None]:
        """Keep out the other threads and processes of the run, and the audit events of the copying itself."""
        with patched(self._thread, "is_copying", value=True), ignoring_files():
            descriptor = os.open(self._home, os.O_RDONLY)
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX)
                yield
            finally:
                os.close(descriptor)

    def _warn(self, path: str) -> None:
        """The first write is enough to tell the user that this happens."""
        if self._has_warned:
            return
        self._has_warned = True
        directory = os.path.dirname(path)
        name = shlex.quote(self._sandbox.permit.original_of(path if f"{directory}/" == self._home else directory))
        post(
            Topic.ADVICE,
            f"{calling_line()}: the code writes to {name}, of which it has a copy for this run;"
            f" Fencepost neither resets nor checks that; to keep a cache, pass {Resource.PATH.option} {name}",
        )


def _changed_paths(event: str, arguments: tuple[Any, ...]) -> list[str]:
    if event in FILE_EVENTS:
        files = (arguments[path.position] for path in FILE_EVENTS[event].paths)
        return [os.fsdecode(file) for file in files if not isinstance(file, int)]
    if isinstance(arguments[0], int) or (event == "open" and not arguments[2] & WRITING_FLAGS):
        return []
    name = os.fsdecode(arguments[0])
    if event == "sqlite3.connect":
        return [path + suffix for suffix in SQLITE_SUFFIXES] if (path := database_path(name)) else []
    return [name]
