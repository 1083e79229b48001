"""Which connections the user has allowed or forbidden."""

import os
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Self

from fencepost.base.errors import ConfigError
from fencepost.storage.guard.addresses import Endpoint

ALLOW_HOSTS = "FENCEPOST_ALLOW_HOSTS"
BLOCK_NETWORK = "FENCEPOST_BLOCK_NETWORK"
SANDBOXED = "FENCEPOST_SANDBOXED"
_FALSE_VALUES = ("", "0", "false", "no")


@dataclass(frozen=True)
class Policy:
    """``--allow-host`` and ``--block-network``. Environment variables carry them to the other processes of a run."""

    allowed: tuple[Endpoint, ...] = ()
    block_network: bool = False
    is_sandboxed: bool = False
    """Whether the check file is a draft that the user has not read, so that its calls need the sandbox."""

    @classmethod
    def of(cls, allow_hosts: Iterable[str] = (), *, block_network: bool = False) -> Self:
        """Combine these options with those in the environment. A string may be a comma-separated list of hosts."""
        lists = [allow_hosts] if isinstance(allow_hosts, str) else list(allow_hosts)
        lists.append(os.environ.get(ALLOW_HOSTS, ""))
        hosts = [host.strip() for host in ",".join(lists).split(",")]
        without_duplicates = tuple(dict.fromkeys(_parse_allowed_host(host) for host in hosts if host))
        environment_blocks = os.environ.get(BLOCK_NETWORK, "").lower() not in _FALSE_VALUES
        return cls(without_duplicates, block_network or environment_blocks)

    @classmethod
    def from_environment(cls) -> Self:
        """Return the policy that this process inherited from its parent."""
        return replace(cls.of(), is_sandboxed=os.environ.get(SANDBOXED) == "1")

    @property
    def environment(self) -> dict[str, str]:
        """The variables that pass this policy to a new process."""
        return {
            ALLOW_HOSTS: ",".join(map(str, self.allowed)),
            BLOCK_NETWORK: "1" if self.block_network else "0",
            SANDBOXED: "1" if self.is_sandboxed else "0",
        }

    @property
    def arguments(self) -> list[str]:
        """The options that give this policy on the command line."""
        arguments = []
        for endpoint in self.allowed:
            arguments += ["--allow-host", str(endpoint)]
        if self.block_network:
            arguments.append("--block-network")
        return arguments

    def allows(self, endpoint: Endpoint) -> bool:
        """Return whether ``--allow-host`` covers this endpoint."""
        return any(allowed.covers(endpoint) for allowed in self.allowed)


def _parse_allowed_host(text: str) -> Endpoint:
    try:
        return Endpoint.parse(text)
    except ValueError as error:
        # Do not quote the value: it may be a piece of a URL with a password.
        raise ConfigError(f"invalid value for --allow-host; {error}") from None
