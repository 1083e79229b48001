"""Has the kernel confine a run, including its C code and the programs that it starts.

Landlock allows connections by port, and its rules are final before the code is imported. But the run binds its ports
later. So the rules allow the ports that the kernel assigns by itself, except those at which a server waits already.
That leaves out every server of this machine that is running, and the usual ports of all others.

    automatic ports   32768 ......................................... 60999
    other servers                 41000          50051
    free ranges       [32768, 41000) [41001, 50051) [50052, 61000)

If such a server ends, the kernel could assign its port to the run, which could then not connect to itself. So each
socket that Python binds is steered into a free range.

A supervisor that decides each ``connect`` through seccomp would also know the host. But a signal can interrupt the wait
for it, which breaks the connection, and it makes a run on a server a fifth slower. A network namespace is not available
in Docker, or to the users of Ubuntu.
"""

import itertools
import os
import random
import socket
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from fencepost.sandbox import kernel
from fencepost.sandbox.permit import Permit

DEVICES = ("/dev/zero", "/dev/full", "/dev/tty", "/dev/ptmx", "/dev/pts")
STANDARD_STREAMS = ("/dev/stdout", "/dev/stderr")

_NAME_SERVICES = ("/run/nscd", "/run/systemd/resolve", "/run/systemd/userdb", "/var/lib/sss/pipes")
"""The C library asks these sockets for the names of hosts and users."""
_DNS_PORT = 53
_GRPC_PORT = 50051  # the one usual port of a service that lies among the automatic ones

_chance = random.SystemRandom()  # the generator of the module belongs to the code under test


@dataclass(frozen=True)
class Confinement:
    """How far the kernel confines a run. By default, it does not."""

    free_ports: tuple[range, ...] = ()
    """The ranges at which the run can reach its own servers; empty if it can reach all ports."""
    covers_programs: bool = False

    @property
    def covers_c_code(self) -> bool:
        """Whether it holds for files and for TCP. Each kernel that knows ports also knows all changes of a file."""
        return bool(self.free_ports)

    @classmethod
    def impose(cls, permit: Permit) -> Self:
        """Confine this process for good, as far as the kernel can. It must not have other threads yet."""
        version = kernel.landlock_version()
        if version < kernel.RENAMES_SINCE:
            return cls()
        named_ports = [endpoint.port for endpoint in permit.endpoints if not endpoint.is_unix]
        knows_ports = version >= kernel.PORTS_SINCE and None not in named_ports
        free_ports = _free_ranges() if knows_ports else ()
        kernel.restrict(
            [*map(_nearest_directory, permit.real_paths), *DEVICES, *STANDARD_STREAMS, kernel.SHARED_MEMORY],
            sockets=[*(endpoint.host for endpoint in permit.endpoints if endpoint.is_unix), *_NAME_SERVICES],
            ports=itertools.chain(*free_ports, filter(None, named_ports), [_DNS_PORT]) if knows_ports else None,
            may_execute=True,
        )
        # For a named host, the kernel allows its port on all hosts. For a named file, it allows the whole directory.
        is_exact = all(host.is_unix for host in permit.policy.hosts) and all(map(os.path.isdir, permit.real_paths))
        is_complete = knows_ports and is_exact and version >= kernel.COMPLETE_SINCE
        return cls(free_ports, covers_programs=is_complete and permit.trusts_kernel)

    def reaches(self, port: int) -> bool:
        """Return whether the kernel lets the run connect to a server of its own at this port."""
        return not self.free_ports or any(port in ports for ports in self.free_ports)

    def steer(self, unbound: socket.socket) -> None:
        """Make sure that a socket which is bound to port 0 gets a port that the run can reach."""
        if self.free_ports:
            # Spread the sockets evenly, because a port stays in use for a minute after its last connection.
            (ports,) = _chance.choices(self.free_ports, weights=list(map(len, self.free_ports)))
            kernel.choose_port_within(unbound, ports)


def ranges_between(ports: range, taken: set[int]) -> tuple[range, ...]:
    """Return the longest ranges within ``ports`` that have none of the taken ones."""
    borders = [ports.start - 1, *sorted(port for port in taken if port in ports), ports.stop]
    return tuple(filter(None, (range(low + 1, high) for low, high in itertools.pairwise(borders))))


def _free_ranges() -> tuple[range, ...]:
    return ranges_between(kernel.automatic_ports(), kernel.ports_of_servers() | {_GRPC_PORT})


def _nearest_directory(path: str) -> str:
    """The kernel knows only what exists. And to change a file, code often creates another beside it, as SQLite does."""
    return next(str(each) for each in (Path(path), *Path(path).parents) if os.path.isdir(each))
