"""What belongs to the test that calls ``race``, and which exceptions its project has named."""

import contextlib
import functools
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psutil

from fencepost.base.project import PROJECT_FILE
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.sandbox.configuration import with_project
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.policy import Policy

BYTECODE_OR_COVERAGE = re.compile(r"/__pycache__(/|$)|/\.coverage(\.[^/]*)?$")


@dataclass(frozen=True)
class OwnPostgres:
    """One database of a server that may have others. The proxy leads to all of them."""

    name: str
    proxy: Endpoint
    server: Endpoint
    role: str | None
    """The only one as which the actors may log in, if the others may have privileges beyond this database."""

    @classmethod
    def behind(cls, proxy: PostgresProxy, name: str, role: str | None = None) -> OwnPostgres:
        near, far = (Endpoint.of_postgres(each.host, each.port) for each in (proxy.address, proxy.upstream))
        return cls(name, near, far, role)


own_databases: list[OwnPostgres | str] = []
"""The databases that are open for races. For SQLite, this is the real path."""


@contextlib.contextmanager
def owning(database: OwnPostgres | str) -> Iterator[None]:
    own_databases.append(database)
    try:
        yield
    finally:
        own_databases.remove(database)


class Surroundings:
    """The directories of the running test. The current one says little, as a test may change to a temporary one."""

    def __init__(self) -> None:
        self.temporary = os.path.realpath(tempfile.gettempdir())
        self._basetemp: str | None = None
        self.output_descriptors = [1, 2]
        """Where the output of the process goes, which may be a real file."""
        starts = []
        if "pytest" in sys.modules:
            from fencepost.base import pytest_private  # noqa: PLC0415 - a race does not need pytest

            if item := pytest_private.running_item():
                self._basetemp = pytest_private.base_temporary_directory(item.config)
                self.output_descriptors += pytest_private.descriptors_of_terminal(item.config)
                starts = [item.config.rootpath, item.config.invocation_params.dir, item.path.parent]
        if not starts:  # `sys.path` begins with the directory of the script, or that in which `python -m` has started
            starts = [*map(Path, filter(None, sys.path[:1])), *filter(_is_checkout, _upwards(Path.cwd()))]
        starts = [each.resolve() for each in starts]
        checkouts = [each for start in starts for each in _upwards(start) if _is_checkout(each)]
        self._project_file = next(filter(os.path.isfile, (each / PROJECT_FILE for each in checkouts)), None)
        real = map(str, (*starts, *checkouts, _first_home()))
        self._real = {each for each in real if each.startswith(f"{self.temporary}/")}

    def is_temporary(self, real_path: str) -> bool:
        """A project or a home directory is not, even if it lies below the temporary directory."""
        if self._basetemp and _is_within(real_path, self._basetemp):
            return True
        return _is_within(real_path, self.temporary) and not any(_is_within(real_path, each) for each in self._real)

    def extend(self, policy: Policy) -> Policy:
        """Add what ``[tool.fencepost]`` and the environment allow."""
        return with_project(policy, self._project_file).with_environment()


@functools.cache
def _first_home() -> str:
    """Return HOME as it was when the process started. A test that points it at a temporary directory owns that."""
    return os.path.realpath(psutil.Process().environ().get("HOME", "/"))


def _upwards(directory: Path) -> tuple[Path, ...]:
    return (directory, *directory.parents)


def _is_checkout(directory: Path) -> bool:
    return any(os.path.exists(f"{directory}/{name}") for name in (PROJECT_FILE, ".git"))


def _is_within(path: str, directory: str) -> bool:
    return f"{path}/".startswith(f"{directory}/")
