"""Records what the first run reaches outside of its process. That is all that the base revision may reach."""

import contextlib
import os
import pickle
import posix  # tests may replace the functions of `os`
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NoReturn, Self

import pytest

from fencepost.base.pytest_private import temporary_directory_of_tests
from fencepost.drivers.postgres import Destination, intercept_connects
from fencepost.drivers.redis_databases import intercept_selects
from fencepost.sandbox.audit import Handlers, Sandbox, database_path
from fencepost.sandbox.endpoints import Endpoint, ways_to_postgres
from fencepost.sandbox.permit import Breach, Permit

_WORKER_KEY = "fencepost_contacts"


@dataclass
class Contacts:
    """What the processes of a run have reached."""

    paths: set[str] = field(default_factory=set)
    """The files and directories that they have created or changed, and their SQLite databases."""
    temporary_paths: set[str] = field(default_factory=set)
    """The files and directories whose names differ in each run."""
    sqlite_databases: set[str] = field(default_factory=set)
    postgres_databases: set[Destination] = field(default_factory=set)
    redis_databases: set[int] = field(default_factory=set)
    servers: set[Endpoint] = field(default_factory=set)
    programs: set[str] = field(default_factory=set)

    def add(self, other: Self) -> None:
        for name, values in vars(other).items():
            vars(self)[name] |= values

    def fixed_paths(self, paths: set[str], root: Path) -> set[Path]:
        """Return those of the paths that the base shares with the first run: not temporary, nor in the checkout."""
        unshared = {root, *(Path(each).resolve() for each in self.temporary_paths)}
        resolved = {Path(each).resolve() for each in paths}
        return {path for path in resolved if unshared.isdisjoint([path, *path.parents]) and path not in root.parents}


class ContactRecorder(Sandbox):
    """A sandbox that refuses nothing, and a pytest plugin. Let it begin to watch before the project is imported."""

    def __init__(self, config: pytest.Config) -> None:
        super().__init__(Permit(directory=os.devnull), _never_refuse)
        self._config = config
        self._contacts = Contacts()
        self._pid = posix.getpid()

    @property
    def contacts(self) -> Contacts:
        """The contacts so far, including those of the workers of pytest-xdist that have ended."""
        if directory := temporary_directory_of_tests(self._config):
            self._contacts.temporary_paths.add(str(directory))
        contacts = Contacts()
        contacts.add(self._contacts)
        return contacts

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        with (
            super().watching(),
            intercept_connects(self._note_postgres),
            intercept_selects(self._contacts.redis_databases.add),
        ):
            yield

    def applies(self) -> bool:
        return posix.getpid() == self._pid  # nobody asks a fork, such as a replay

    def handlers(self) -> Handlers:
        new_names = dict.fromkeys(["tempfile.mkdtemp", "tempfile.mkstemp"], self._note_temporary_path)
        return {**super().handlers(), **new_names}

    def is_surely_own(self, path: str) -> bool:
        """The sandbox asks this about each path that is to change. To resolve it now might call a mock of the test."""
        self._contacts.paths.add(_absolute(path))
        return True

    def on_change(self, event: str, *arguments: Any) -> None:
        # `makedirs("/srv", exist_ok=True)` must not open all of that directory to the base.
        if event != "os.mkdir" or not posix.access(arguments[0], os.F_OK):
            with contextlib.suppress(OSError):  # for a descriptor that is not open, the call itself is about to fail
                super().on_change(event, *arguments)

    def check_database(self, name: str) -> None:
        if path := database_path(name):
            self._contacts.sqlite_databases.add(_absolute(path))
            self._contacts.paths.add(_absolute(path))

    def check_endpoint(self, endpoint: Endpoint) -> None:
        self._contacts.servers.add(endpoint)

    def check_program(self, program: str) -> None:
        self._contacts.programs.add(program.rpartition("/")[2])

    def check_signal(self, pid: int) -> None:
        """The base may signal only the processes that it starts."""

    def pytest_sessionfinish(self) -> None:
        if hasattr(self._config, "workeroutput"):  # of pytest-xdist
            self._config.workeroutput[_WORKER_KEY] = pickle.dumps(self.contacts)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        if data := getattr(node, "workeroutput", {}).get(_WORKER_KEY):  # a worker that has crashed has no output
            self._contacts.add(pickle.loads(data))  # noqa: S301 - from our own worker

    def _note_postgres(self, destination: Destination) -> None:
        self._contacts.postgres_databases.add(destination)
        self._contacts.servers.update(ways_to_postgres(destination))

    def _note_temporary_path(self, path: str | bytes) -> None:
        self._contacts.temporary_paths.add(_absolute(os.fsdecode(path)))


RECORDER = pytest.StashKey[ContactRecorder]()


def _absolute(path: str) -> str:
    with contextlib.suppress(OSError):  # a test may have deleted the current directory
        return path if path.startswith("/") else f"{posix.getcwd()}/{path}"
    return os.devnull


def _never_refuse(breach: Breach) -> NoReturn:
    raise AssertionError(f"the recorder has overlooked code that {breach.action}")
