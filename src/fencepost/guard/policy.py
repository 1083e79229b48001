"""Which connections the user has allowed or forbidden."""

import os
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from fencepost.errors import ConfigError
from fencepost.guard.addresses import Endpoint

ALLOW_HOSTS = "FENCEPOST_ALLOW_HOSTS"
BLOCK_NETWORK = "FENCEPOST_BLOCK_NETWORK"


@dataclass(frozen=True)
class Policy:
    """``--allow-host`` and ``--block-network``. Environment variables carry them to the other processes of a run."""

    allowed: tuple[Endpoint, ...] = ()
    block_network: bool = False

    @classmethod
    def of(cls, allow_hosts: Iterable[str] = (), *, block_network: bool = False) -> Self:
        """Combine these options with those in the environment."""
        hosts = [allow_hosts] if isinstance(allow_hosts, str) else list(allow_hosts)
        hosts.append(os.environ.get(ALLOW_HOSTS, ""))
        try:
            allowed = [Endpoint.parse(host.strip()) for host in ",".join(hosts).split(",") if host.strip()]
        except ValueError as error:
            raise ConfigError(f"--allow-host: {error}") from None
        blocks = block_network or os.environ.get(BLOCK_NETWORK, "").lower() not in ("", "0", "false", "no")
        return cls(tuple(dict.fromkeys(allowed)), blocks)

    @property
    def environment(self) -> dict[str, str]:
        return {ALLOW_HOSTS: ",".join(map(str, self.allowed)), BLOCK_NETWORK: str(int(self.block_network))}

    @property
    def arguments(self) -> list[str]:
        """The options that give this policy on the command line."""
        arguments = [word for endpoint in self.allowed for word in ("--allow-host", str(endpoint))]
        if self.block_network:
            arguments.append("--block-network")
        return arguments

    def allows(self, endpoint: Endpoint) -> bool:
        return any(allowed.covers(endpoint) for allowed in self.allowed)
