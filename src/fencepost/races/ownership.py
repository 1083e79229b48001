"""What belongs to the test that calls ``race``, and which exceptions its project has named."""

import contextlib
import functools
import os
import re
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psutil

from fencepost.base.errors import ConfigError
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.policy import Policy, Resource

BYTECODE_OR_COVERAGE = re.compile(r"/__pycache__(/|$)|/\.coverage(\.[^/]*)?$")
_PROJECT_FILE = "pyproject.toml"


@dataclass(frozen=True)
class OwnPostgres:
    """One database of a server that may have others. The proxy leads to all of them."""

    name: str
    proxy: Endpoint
    server: Endpoint

    @classmethod
    def behind(cls, proxy: PostgresProxy, name: str) -> OwnPostgres:
        return cls(name, *(Endpoint.of_postgres(each.host, each.port) for each in (proxy.address, proxy.upstream)))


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
        starts = []
        if "pytest" in sys.modules:
            from fencepost.base import pytest_private  # noqa: PLC0415 - a race does not need pytest

            if item := pytest_private.running_item():
                self._basetemp = pytest_private.base_temporary_directory(item.config)
                starts = [item.config.rootpath, item.config.invocation_params.dir, item.path.parent]
        if not starts:  # `sys.path` begins with the directory of the script, or that in which `python -m` has started
            starts = [*map(Path, filter(None, sys.path[:1])), *filter(_is_checkout, _upwards(Path.cwd()))]
        starts = [each.resolve() for each in starts]
        checkouts = [each for start in starts for each in _upwards(start) if _is_checkout(each)]
        self._project_file = next(filter(os.path.isfile, (each / _PROJECT_FILE for each in checkouts)), None)
        real = map(str, (*starts, *checkouts, _first_home()))
        self._real = {each for each in real if each.startswith(f"{self.temporary}/")}

    def is_temporary(self, real_path: str) -> bool:
        """A project or a home directory is not, even if it lies below the temporary directory."""
        if self._basetemp and _is_within(real_path, self._basetemp):
            return True
        return _is_within(real_path, self.temporary) and not any(_is_within(real_path, each) for each in self._real)

    def extend(self, policy: Policy) -> Policy:
        """Add what ``[tool.fencepost]`` and the environment allow."""
        names = policy.names
        if file := self._project_file:
            try:
                configured = _configured(file, file.read_text(encoding="utf-8-sig"))
            except (OSError, UnicodeDecodeError) as error:
                raise ConfigError(f"cannot read {file}: {error}") from None
            names = {resource: [*names[resource], *configured[resource]] for resource in names}
        return Policy.of(*names.values()).with_environment()


@functools.lru_cache(maxsize=1)  # parsing takes as long as several schedules
def _configured(file: Path, text: str) -> dict[Resource, list[str]]:
    try:
        tools = tomllib.loads(text).get("tool", {})
    except tomllib.TOMLDecodeError as error:
        raise ConfigError(f"{file}: invalid TOML: {error}") from None
    table = tools.get("fencepost", {}) if isinstance(tools, dict) else None
    if not isinstance(table, dict):
        raise ConfigError(f"{file}: tool.fencepost must be a table; put the options below a [tool.fencepost] line")
    names = {}
    for resource in Resource:
        value = table.get(f"allow-{resource}", table.get(f"allow_{resource}", []))
        names[resource] = list(map(str, value if isinstance(value, list | dict) else [value]))
    names[Resource.PATH] = [str(file.parent / os.path.expanduser(name)) for name in names[Resource.PATH]]
    return names


@functools.cache
def _first_home() -> str:
    """Return HOME as it was when the process started. A test that points it at a temporary directory owns that."""
    return os.path.realpath(psutil.Process().environ().get("HOME", "/"))


def _upwards(directory: Path) -> tuple[Path, ...]:
    return (directory, *directory.parents)


def _is_checkout(directory: Path) -> bool:
    return any(os.path.exists(f"{directory}/{name}") for name in (_PROJECT_FILE, ".git"))


def _is_within(path: str, directory: str) -> bool:
    return f"{path}/".startswith(f"{directory}/")
