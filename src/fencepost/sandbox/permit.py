"""The exceptions to a sandbox."""

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class Permit:
    """What a process in a sandbox may do, besides computing and reading files."""

    paths: Sequence[str]
    """The real paths of the files and directories that it may change."""
    allows_address: Callable[[object], bool]
    """Tells whether it may reach the address of a socket. For the lookup of a host, the port may be None."""
    socket_paths: Sequence[str]
    """The Unix sockets among those addresses, or their directories. The kernel needs to know them in advance."""
    uses_ip: bool = False
    """Whether any of those addresses is an IP address. If so, the kernel lets C code reach all of them."""
    may_fork: bool = False
    """Whether it may fork, signal its forks, and share anonymous memory and semaphores with them."""
    may_have_server: bool = False
    """Whether it may have started a server, which a signal must end when it exits. C code can then send any signal."""

    def allows_path(self, real_path: str) -> bool:
        prefixes = (f"{os.devnull}/", *(f"{path}/" for path in self.paths))
        return f"{real_path}/".startswith(prefixes)
