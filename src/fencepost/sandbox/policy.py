"""The exceptions to the sandbox that the user has named."""

import os
from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import Self

from fencepost.base.errors import ConfigError
from fencepost.sandbox.endpoints import Endpoint


class Resource(StrEnum):
    """What an exception can name. Each way in derives its spelling from the value."""

    HOST = "host"
    PATH = "path"
    PROGRAM = "program"

    @property
    def option(self) -> str:
        return f"--allow-{self}"

    @property
    def parameter(self) -> str:
        return f"allow_{self}s"

    @property
    def variable(self) -> str:
        """The environment variable. Its value is a list, separated by commas."""
        return f"FENCEPOST_{self.parameter.upper()}"


Names = Iterable[str | os.PathLike[str]] | str | os.PathLike[str]
"""Several names, or a single one."""


@dataclass(frozen=True)
class Policy:
    """The values of ``--allow-host``, ``--allow-path`` and ``--allow-program``. The paths are absolute."""

    hosts: tuple[Endpoint, ...] = ()
    paths: tuple[str, ...] = ()
    programs: tuple[str, ...] = ()

    @classmethod
    def of(cls, hosts: Names = (), paths: Names = (), programs: Names = ()) -> Self:
        """Read the names as the user has written them. One string may hold several hosts, separated by commas."""
        return cls(
            tuple(_parse_host(host) for host in _distinct(",".join(_distinct(hosts)).split(","))),
            tuple(os.path.abspath(os.path.expanduser(path)) for path in _distinct(paths)),
            tuple(_distinct(programs)),
        )

    @property
    def names(self) -> dict[Resource, list[str]]:
        """What is allowed, in the order of the parameters of ``of``."""
        hosts = list(map(str, self.hosts))
        return {Resource.HOST: hosts, Resource.PATH: list(self.paths), Resource.PROGRAM: list(self.programs)}

    @property
    def arguments(self) -> list[str]:
        """The options that give this policy on the command line."""
        return [word for resource, names in self.names.items() for name in names for word in (resource.option, name)]

    def with_environment(self) -> Self:
        """Add what the environment variables allow."""
        return self.of(*([*names, *os.environ.get(each.variable, "").split(",")] for each, names in self.names.items()))

    def allows(self, endpoint: Endpoint) -> bool:
        return any(host.covers(endpoint) for host in self.hosts)

    def allows_program(self, program: str) -> bool:
        """A name such as ``git`` covers that program in any directory."""
        return program in self.programs or os.path.basename(program) in self.programs


def _distinct(names: Names) -> list[str]:
    several = [names] if isinstance(names, str | os.PathLike) else names
    return list(dict.fromkeys(filter(None, (os.fspath(name).strip() for name in several))))


def _parse_host(text: str) -> Endpoint:
    try:
        return Endpoint.parse(text)
    except ValueError as error:
        # Do not quote the value: it may be a piece of a URL with a password.
        raise ConfigError(f"invalid value for {Resource.HOST.option}; {error}") from None
