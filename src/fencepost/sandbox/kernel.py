"""The layer of the sandbox that also holds for code written in C. It needs no privileges.

Each part does nothing if the kernel lacks it, or a container forbids it. macOS has none of them.
"""

import ctypes
import os
import posix
import signal
import stat
import struct
from collections.abc import Callable
from typing import NoReturn

from fencepost.base.host.system import IS_LINUX
from fencepost.sandbox.permit import Permit

_libc = ctypes.CDLL(None)

# See prctl(2).
_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS = 22, 38

# See landlock(7).
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_GET_VERSION = _PATH_BENEATH = 1
_EXECUTE, _WRITE_FILE = 1 << 0, 1 << 1
_REMOVE_AND_MAKE = 0b111111111 << 4
_REFER, _TRUNCATE, _RESOLVE_UNIX = 1 << 13, 1 << 14, 1 << 16
_CONNECT_TCP, _SEND_UDP = 1 << 1, 1 << 3
_SCOPE_ABSTRACT_SOCKETS, _SCOPE_SIGNALS = 1 << 0, 1 << 1
_FILE_RIGHTS_BY_VERSION = {1: _EXECUTE | _WRITE_FILE | _REMOVE_AND_MAKE, 2: _REFER, 3: _TRUNCATE, 9: _RESOLVE_UNIX}
_NETWORK_RIGHTS_BY_VERSION = {4: _CONNECT_TCP, 10: _SEND_UDP}
_SCOPES_BY_VERSION = {6: _SCOPE_ABSTRACT_SOCKETS | _SCOPE_SIGNALS}

# See seccomp(2).
_FILTER_MODE = 2
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_CALL_OFFSET, _THIRD_ARGUMENT_OFFSET = 0, 32
_TRAP, _ALLOW = 0x00030000, 0x7FFF0000
_CONNECT_BY_MACHINE = {"x86_64": 42, "aarch64": 203}
_IPV4_ADDRESS_SIZE, _IPV6_ADDRESS_SIZE = 16, 28

_PROT_READ = 1

_SEMAPHORES = "/dev/shm"  # noqa: S108 - see sem_overview(7)
_SHARED_WITH_FORKS = ("/dev/zero", f"{_SEMAPHORES}/sem.")  # how /proc names anonymous memory and semaphores

_handlers: list[object] = []  # the C library holds no reference


def caveats() -> list[str]:
    """Return what the user must know if this layer is missing."""
    if IS_LINUX:
        return []
    return [
        (
            "on macOS, a replay is not stopped from writing to shared memory or a mapped file, and its C extensions can"
            " write files, start programs and open connections; mock such calls in their tests"
        )
    ]


def landlock_version() -> int:
    """Return 0 if Landlock is not available."""
    return max(_system_call(_CREATE_RULESET, None, 0, _GET_VERSION), 0) if IS_LINUX else 0


def restrict(permit: Permit) -> None:
    """Refuse all programs, and the signals, connections and writes that the permit does not allow."""
    version = landlock_version()
    if not version:
        return
    files, network, scopes = (
        sum(rights for since, rights in table.items() if since <= version)
        for table in (_FILE_RIGHTS_BY_VERSION, _NETWORK_RIGHTS_BY_VERSION, _SCOPES_BY_VERSION)
    )
    if permit.may_have_server:  # the scope also holds for the signal that a child gets when its parent dies
        scopes &= ~_SCOPE_SIGNALS
    attributes = struct.pack("=QQQ", files, 0 if permit.uses_ip else network, scopes)
    ruleset = _system_call(_CREATE_RULESET, attributes, len(attributes), 0)
    if ruleset < 0:
        return
    for path in (*permit.paths, os.devnull):
        _add_rule(ruleset, path, files & ~_EXECUTE)
    for path in permit.socket_paths:
        _add_rule(ruleset, path, files & _RESOLVE_UNIX)
    if permit.may_fork:
        _add_rule(ruleset, _SEMAPHORES, files & ~_EXECUTE)
    _libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    _system_call(_RESTRICT_SELF, ruleset, 0)
    posix.close(ruleset)


def _add_rule(ruleset: int, path: str, rights: int) -> None:
    try:
        descriptor = posix.open(path, os.O_PATH)
    except FileNotFoundError:
        return
    if not stat.S_ISDIR(posix.fstat(descriptor).st_mode):
        rights &= _WRITE_FILE | _TRUNCATE | _RESOLVE_UNIX
    if rights:
        _system_call(_ADD_RULE, ruleset, _PATH_BENEATH, struct.pack("=Qi", rights, descriptor), 0)
    posix.close(descriptor)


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
        is_permitted = permit.allows_path(name) or (permit.may_fork and name.startswith(_SHARED_WITH_FORKS))
        if permissions == "rw-s" and not is_permitted:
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
