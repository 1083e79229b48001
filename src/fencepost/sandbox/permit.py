"""What a process in a sandbox may do, and what it was about to do if it may not."""

import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from functools import cached_property
from typing import Self

from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.policy import Policy, Resource

VARIABLE = "FENCEPOST_SANDBOX"
"""Passes the permit to the processes of a run."""


@dataclass(frozen=True, kw_only=True)
class Permit:
    """What a process may reach, besides reading files."""

    directory: str = ""
    """The real path of its directory for temporary files. ``SandboxHost`` fills it in."""
    paths: tuple[str, ...] = ()
    """The other files and directories of the run, such as those for Hypothesis's examples."""
    servers: tuple[Endpoint, ...] = ()
    """The servers of the run that it does not start itself."""
    postgres_databases: tuple[str, ...] | None = None
    """The databases on those servers that belong to the run, or None for all."""
    redis_databases: tuple[int, ...] | None = None
    originals: Mapping[str, str] = field(default_factory=dict)
    """For the run's home directory and its like, the real one for which it stands; see ``home``."""
    policy: Policy = field(default_factory=Policy)
    has_options: bool = True
    """Whether the user can extend the policy on a command line. A reproducer has only the environment variables."""
    has_check_file: bool = True
    """Whether a refusal may advise to change that file. The harness and a solution of an exercise have none."""
    has_links: bool = False
    """Whether its directories may have symbolic links from the start, so that a path in them may lead elsewhere."""
    trusts_kernel: bool = True
    """Whether a program may start unnamed if the kernel confines it. The kernel cannot tell databases apart."""

    @cached_property
    def real_paths(self) -> list[str]:
        """All files and directories that it may change."""
        return [self.directory, *map(os.path.realpath, (*self.paths, *self.policy.paths))]

    @property
    def endpoints(self) -> tuple[Endpoint, ...]:
        return (*self.servers, *self.policy.hosts)

    def allows_path(self, real_path: str) -> bool:
        return f"{real_path}/".startswith(tuple(f"{path.rstrip('/')}/" for path in (os.devnull, *self.real_paths)))

    def original_of(self, path: str) -> str:
        """Return a path as the user knows it, which differs if it is in the run's home directory."""
        for own in sorted(self.originals, key=len, reverse=True):
            if f"{path}/".startswith(f"{own}/"):
                return self.originals[own] + path.removeprefix(own)
        return path

    def leads_to_path(self, real_directory: str) -> bool:
        """Return whether something that it may change lies within a directory, which may have to be created first."""
        return any(path.startswith(f"{real_directory}/") for path in self.real_paths)

    def allows(self, endpoint: Endpoint) -> bool:
        return any(each.covers(endpoint) for each in self.endpoints)

    def encode(self) -> str:
        servers, names = list(map(str, self.servers)), list(self.policy.names.values())
        return json.dumps(asdict(self) | {"servers": servers, "policy": names})

    @classmethod
    def decode(cls, text: str) -> Self:
        fields = json.loads(text)
        fields |= {name: tuple(value) for name, value in fields.items() if isinstance(value, list)}
        fields["servers"] = tuple(map(Endpoint.parse, fields["servers"]))
        fields["policy"] = Policy.of(*fields["policy"])
        return cls(**fields)


def inherited_permit() -> Permit | None:
    """Return the permit of the run to which this process belongs, if there is one."""
    return Permit.decode(os.environ[VARIABLE]) if VARIABLE in os.environ else None


@dataclass(frozen=True)
class Breach:
    """Something that the code was about to do."""

    action: str
    """A phrase such as "writes the file /etc/motd"."""
    resource: Resource | None = None
    names: Sequence[str] = ()
    """Together with ``resource``, the exceptions that would allow it."""
    advice: str = ""
    """What else the user can do, if the usual advice for the resource does not apply."""
    line: str = ""
    """Where the code has done it, if that is not the line that is running."""
