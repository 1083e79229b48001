"""The layer of the sandbox that also holds for code written in C. It needs no privileges.

Each part does nothing if the kernel lacks it, or a container forbids it. macOS has none of them.
"""

import contextlib
import ctypes
import os
import posix
import signal
import socket
import stat
import struct
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NoReturn

from fencepost.base.host.system import IS_LINUX
from fencepost.sandbox.permit import Permit

_libc = ctypes.CDLL(None, use_errno=True)

# See prctl(2).
_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS = 22, 38

# See landlock(7).
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_GET_VERSION = _PATH_BENEATH = 1
_NET_PORT = 2
_EXECUTE, _WRITE_FILE = 1 << 0, 1 << 1
_REMOVE_AND_MAKE = 0b111111111 << 4
_REFER, _TRUNCATE, _RESOLVE_UNIX = 1 << 13, 1 << 14, 1 << 16
_CONNECT_TCP, _SEND_UDP = 1 << 1, 1 << 3
_SCOPE_ABSTRACT_SOCKETS, _SCOPE_SIGNALS = 1 << 0, 1 << 1
_FILE_RIGHTS_BY_VERSION = {1: _EXECUTE | _WRITE_FILE | _REMOVE_AND_MAKE, 2: _REFER, 3: _TRUNCATE, 9: _RESOLVE_UNIX}
_NETWORK_RIGHTS_BY_VERSION = {4: _CONNECT_TCP, 10: _SEND_UDP}
_SCOPES_BY_VERSION = {6: _SCOPE_ABSTRACT_SOCKETS | _SCOPE_SIGNALS}

RENAMES_SINCE = 2
"""The first version of Landlock refuses every rename from one directory to another."""
PORTS_SINCE = min(_NETWORK_RIGHTS_BY_VERSION)
COMPLETE_SINCE = max(*_FILE_RIGHTS_BY_VERSION, *_NETWORK_RIGHTS_BY_VERSION, *_SCOPES_BY_VERSION)
"""From this version on, Landlock covers files, signals and all usual kinds of socket."""

# See ip(7).
_IP_LOCAL_PORT_RANGE = 51
_TCP_LISTEN, _UDP_UNCONNECTED = "0A", "07"  # the states in /proc/net

# See seccomp(2).
_FILTER_MODE = 2
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_CALL_OFFSET, _THIRD_ARGUMENT_OFFSET = 0, 32
_TRAP, _ALLOW = 0x00030000, 0x7FFF0000
_CONNECT_BY_MACHINE = {"x86_64": 42, "aarch64": 203}
_IPV4_ADDRESS_SIZE, _IPV6_ADDRESS_SIZE = 16, 28

_PROT_READ = 1

SHARED_MEMORY = "/dev/shm"  # noqa: S108 - see sem_overview(7)
OWN_PROCESS = "/proc/{}/"
LIMIT_VARIABLE = "FENCEPOST_MAX_LANDLOCK"
"""With this, Fencepost's own tests imitate an older kernel."""

_handlers: list[object] = []  # the C library holds no reference


def caveats() -> list[str]:
    """Return what the user of the plugin must know if this layer is missing."""
    if not IS_LINUX:
        return [
            (
                "on macOS, a replay is not stopped from writing to shared memory or a mapped file, and its C extensions"
                " can write files, start programs and open connections; mock such calls in their tests"
            )
        ]
    if not landlock_version():
        return [
            (
                "this kernel has no Landlock, so the C extensions that the tests have imported can write files and"
                " start programs in a replay; mock such calls in their tests"
            )
        ]
    return []


def landlock_version() -> int:
    """Return 0 if Landlock is not available."""
    version = max(_system_call(_CREATE_RULESET, None, 0, _GET_VERSION), 0) if IS_LINUX else 0
    return min(version, int(os.environ.get(LIMIT_VARIABLE) or version))


def restrict(paths: Iterable[str], sockets: Iterable[str], ports: Iterable[int] | None, *, may_execute: bool) -> None:
    """Confine this thread and its descendants for good. They can then signal only each other.

    Args:
        paths: The files and directories that they may change. The Unix sockets there may be reached, too.
        sockets: The other Unix sockets that they may reach, or their directories.
        ports: The ports to which they may connect, on any host; None for all.
        may_execute: Whether they may start programs.
    """
    version = landlock_version()
    if not version:
        return
    files, network, scopes = (
        sum(rights for since, rights in table.items() if since <= version)
        for table in (_FILE_RIGHTS_BY_VERSION, _NETWORK_RIGHTS_BY_VERSION, _SCOPES_BY_VERSION)
    )
    if may_execute:
        files &= ~_EXECUTE
    if ports is None:
        network = 0
    attributes = struct.pack("=QQQ", files, network, scopes)
    ruleset = _require(_system_call(_CREATE_RULESET, attributes, len(attributes), 0))
    for path in (*paths, os.devnull):
        _add_path(ruleset, path, files & ~_EXECUTE)
    for path in sockets:
        _add_path(ruleset, path, files & _RESOLVE_UNIX)
    if network and ports is not None:
        _add_ports(ruleset, ports, network)
    _libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    _require(_system_call(_RESTRICT_SELF, ruleset, 0))
    posix.close(ruleset)


def _add_path(ruleset: int, path: str, rights: int) -> None:
    try:
        descriptor = posix.open(path, os.O_PATH)
    except OSError:  # there is nothing to allow
        return
    if not stat.S_ISDIR(posix.fstat(descriptor).st_mode):
        rights &= _WRITE_FILE | _TRUNCATE | _RESOLVE_UNIX
    if rights:
        _system_call(_ADD_RULE, ruleset, _PATH_BENEATH, struct.pack("=Qi", rights, descriptor), 0)
    posix.close(descriptor)


def _add_ports(ruleset: int, ports: Iterable[int], rights: int) -> None:
    """Each port needs a call of its own, and a run has some 28,000. So convert the other arguments only once."""
    rule = (ctypes.c_uint64 * 2)(rights, 0)
    arguments = (*map(ctypes.c_long, (_ADD_RULE, ruleset, _NET_PORT)), rule, ctypes.c_long(0))
    for port in ports:
        rule[1] = port
        _libc.syscall(*arguments)


def _require(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), f"Landlock has failed: {os.strerror(ctypes.get_errno())}")
    return result


def automatic_ports() -> range:
    """Return the ports from which Linux chooses for a socket that is bound to port 0."""
    first, last = map(int, Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split())
    return range(first, last + 1)


def ports_of_servers() -> set[int]:
    """Return the ports at which any process of this machine waits for connections or datagrams."""
    ports = set()
    for table, state in {"tcp": _TCP_LISTEN, "udp": _UDP_UNCONNECTED}.items():
        for name in (table, f"{table}6"):
            with contextlib.suppress(FileNotFoundError):  # IPv6 may be turned off
                rows = (line.split(maxsplit=4) for line in read_proc(f"net/{name}").splitlines())
                ports |= {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == state}
    return ports


def choose_port_within(unbound: socket.socket, ports: range) -> None:
    """Narrow ``automatic_ports`` for one socket. Linux can do that since before Landlock knew ports."""
    unbound.setsockopt(socket.IPPROTO_IP, _IP_LOCAL_PORT_RANGE, struct.pack("=I", ports[-1] << 16 | ports[0]))


def trap_connections(on_attempt: Callable[[], NoReturn]) -> None:
    """Call a function in place of each connect to an IP address. Landlock's error could be swallowed.

    A filter cannot read the address, but its size tells its family.
    """
    connect = _CONNECT_BY_MACHINE.get(posix.uname().machine)
    if connect is None or not IS_LINUX:
        return
    instructions = [  # the operation, how many instructions to skip if true and if false, and the operand
        (_LOAD, 0, 0, _CALL_OFFSET),
        (_JUMP_IF_EQUAL, 0, 4, connect),
        (_LOAD, 0, 0, _THIRD_ARGUMENT_OFFSET),
        (_JUMP_IF_EQUAL, 1, 0, _IPV4_ADDRESS_SIZE),
        (_JUMP_IF_EQUAL, 0, 1, _IPV6_ADDRESS_SIZE),
        (_RETURN, 0, 0, _TRAP),
        (_RETURN, 0, 0, _ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in instructions))
    _on_fault(signal.SIGSYS, on_attempt)
    _libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    _libc.prctl(_PR_SET_SECCOMP, _FILTER_MODE, struct.pack("HP", len(instructions), ctypes.addressof(code)), 0, 0)


def trap_shared_memory(permit: Permit, on_write: Callable[[list[str]], NoReturn]) -> None:
    """Make shared memory read-only. A write calls the function with the names of the mapped files."""
    if not IS_LINUX:
        return
    names = set()
    for line in read_proc("maps").splitlines():
        addresses, permissions, *details = line.split(maxsplit=5)
        name = details[-1]
        if permissions == "rw-s" and not permit.allows_path(name):
            start, end = (int(address, 16) for address in addresses.split("-"))
            _libc.mprotect(ctypes.c_void_p(start), ctypes.c_size_t(end - start), _PROT_READ)
            names.add(name)
    if names:
        _on_fault(signal.SIGSEGV, lambda: on_write(sorted(names)))


def read_proc(name: str) -> str:
    """Read a file about this process, even if the test has replaced ``open``."""
    descriptor = posix.open(f"/proc/self/{name}", os.O_RDONLY)
    try:
        return b"".join(iter(lambda: posix.read(descriptor, 2**16), b"")).decode(errors="replace")
    finally:
        posix.close(descriptor)


def _on_fault(signal_number: int, function: Callable[[], NoReturn]) -> None:
    """A handler of the ``signal`` module would run only after the C code has continued."""

    def handle(_signal_number: int) -> None:
        try:
            function()
        finally:
            posix._exit(1)  # noqa: SLF001 - documented

    _handlers.append(ctypes.CFUNCTYPE(None, ctypes.c_int)(handle))
    _libc.signal(signal_number, _handlers[-1])


def _system_call(number: int, *arguments: int | bytes | None) -> int:
    return int(_libc.syscall(number, *(ctypes.c_long(each) if isinstance(each, int) else each for each in arguments)))
