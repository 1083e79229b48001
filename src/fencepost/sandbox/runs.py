"""The sandbox for calls that the user has written: in a check file, in a reproducer, or as the actors of a race."""

import contextlib
import functools
import ipaddress
import os
import posix
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from fencepost.base.call_sites import EMBEDDED_PACKAGE, frames_from
from fencepost.base.callers import calling_line
from fencepost.base.host.system import SCRATCH_PARENT
from fencepost.base.host.termination import parents_by_process
from fencepost.base.notices import Topic, post
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audited_frame
from fencepost.base.private import patched_on_import
from fencepost.drivers.files.data_files import SCRATCH_PREFIX, UNLOCKED_PREFIX
from fencepost.drivers.postgres import intercept_connects
from fencepost.drivers.redis_databases import intercept_selects
from fencepost.sandbox import kernel
from fencepost.sandbox.audit import Handlers, Sandbox, real_path
from fencepost.sandbox.c_code import watching_c_code
from fencepost.sandbox.confinement import DEVICES, STANDARD_STREAMS, Confinement
from fencepost.sandbox.databases import is_read_only, reading_other_databases
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.home import home_of, may_change_home
from fencepost.sandbox.listeners import Listeners
from fencepost.sandbox.logs import discarding_logs
from fencepost.sandbox.permit import Breach, Permit
from fencepost.sandbox.policy import Resource

_SCRATCH = tuple(f"{os.path.realpath(SCRATCH_PARENT)}/{prefix}" for prefix in (SCRATCH_PREFIX, UNLOCKED_PREFIX))
_SHARED_MEMORY = tuple(f"{kernel.SHARED_MEMORY}/{prefix}" for prefix in ("pym-", "faketime_", "sem.faketime_"))
"""What Python code creates or deletes there: for ``multiprocessing``, and for the clocks of the servers."""

_PROCESS_PLUMBING = {"asyncio", "os", "psutil", "subprocess"}
"""The packages that start and signal processes for others."""
_OWN_PACKAGES = {"fencepost", EMBEDDED_PACKAGE, "ctypes", "platform", "uuid"}
"""These choose the program themselves: a server, Python, or a tool such as ``ldconfig`` that describes the machine."""


class _ThreadState(threading.local):
    is_outside = False


class RunSandbox(Sandbox):
    """Also allows what ordinary code does without harm: to read databases, and to use its own servers and processes.

    ``root_pid`` is the process from which all others of the run descend.
    """

    def __init__(
        self,
        permit: Permit,
        refuse: Callable[[Breach], NoReturn],
        root_pid: int,
        listeners: Listeners,
        confinement: Confinement,
    ) -> None:
        super().__init__(permit, refuse)
        self.listeners = listeners
        self.vouches_for: Callable[[Endpoint], bool] = lambda _: False
        """Is asked first about each connection, and may raise. The guard of databases replaces it."""
        self.trusted_packages = set(_OWN_PACKAGES)
        self._is_superseded = False
        self._thread = _ThreadState()
        self._home = home_of(permit)
        self._root_pid = root_pid
        self._confinement = confinement
        own_prefixes = (*(f"{path}/" for path in (permit.directory, *permit.paths)), *_SCRATCH)
        self._own_prefixes = () if permit.has_links else own_prefixes
        self._names_by_address: dict[str, str] = {}

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        with (
            discarding_logs(self),
            reading_other_databases(self),
            super().watching(),
            contextlib.nullcontext() if self._confinement.covers_c_code else watching_c_code(self),
            intercept_connects(self.check_postgres, patched_on_import),  # libpq opens its sockets in C
            contextlib.nullcontext() if self.permit.redis_databases is None else intercept_selects(self._check_redis),
            patched_on_import("_interpreters", self._watching_interpreters),  # all public ways to create one use it
            # No audit event has the result of a lookup, or the port that a server gets.
            patched(socket, "getaddrinfo", self._remembering_names(socket.getaddrinfo)),
            patched(socket.socket, "bind", self._recording_ports(socket.socket.bind)),
        ):
            yield

    def applies(self) -> bool:
        return not (self._is_superseded or self._thread.is_outside)

    def exempt_this_thread(self) -> None:
        """Check nothing more in a thread that runs no code under test. The kernel spares it if it is older."""
        self._thread.is_outside = True

    def give_way(self) -> None:
        """Check nothing more in this process. It gets a stricter sandbox, which is to report what it stops."""
        self._is_superseded = True

    def handlers(self) -> Handlers:
        return {**super().handlers(), "socket.getaddrinfo": self._on_lookup}

    # Files

    def is_surely_own(self, path: str) -> bool:
        """Almost all paths are in the run's directories. Resolving them would be slow, and strace would see it."""
        if ".." in path:
            return False
        path = os.path.abspath(path)
        return path.startswith(self._own_prefixes) and not path.startswith(self._home)  # that is full of links

    def may_change(self, real_path: str) -> bool:
        if real_path.startswith(self._home):
            return may_change_home(self.permit, real_path)
        own_process = kernel.OWN_PROCESS.format(posix.getpid())
        is_own = real_path.startswith((*_SCRATCH, *_SHARED_MEMORY, own_process, *DEVICES))
        return is_own or super().may_change(real_path)

    def check_database(self, name: str) -> None:
        if not is_read_only(name):
            super().check_database(name)

    def on_write(self, path: str) -> None:
        if path not in STANDARD_STREAMS:
            super().on_write(path)

    def on_change(self, event: str, *arguments: Any) -> None:
        if self._brings_links(event, arguments):
            self._own_prefixes = ()  # from now on, a path in the run's directories may lead out of them
        if event != "os.truncate" or not isinstance(arguments[0], int):  # that file was checked as it was opened
            super().on_change(event, *arguments)

    def _brings_links(self, event: str, arguments: tuple[Any, ...]) -> bool:
        """Return whether a change may put a symbolic link somewhere else than in the run's home."""
        if event not in ("os.symlink", "os.rename") or os.fsdecode(arguments[1]).startswith(self._home):
            return False
        return event == "os.symlink" or os.fsdecode(arguments[0]).startswith(self._home)

    # Sockets

    def endpoint_of(self, address: object) -> Endpoint | None:
        """Convert the address of a socket. Messages and exceptions use the name by which the code knows the host."""
        endpoint = Endpoint.of_socket(address)
        return endpoint and Endpoint(self._names_by_address.get(endpoint.host, endpoint.host), endpoint.port)

    def owns(self, endpoint: Endpoint, kind: int = socket.SOCK_STREAM) -> bool:
        """Return whether the run itself has a server at this endpoint."""
        if endpoint.is_unix and (self.is_surely_own(endpoint.host) or self.may_change(real_path(endpoint.host))):
            return True
        return self.listeners.owns(endpoint, kind)

    def check_endpoint(self, endpoint: Endpoint, kind: int = socket.SOCK_STREAM) -> None:
        if self.vouches_for(endpoint) or self.permit.allows(endpoint):
            return
        if not self.owns(endpoint, kind):
            super().check_endpoint(endpoint)
        if endpoint.port and not self._confinement.reaches(endpoint.port):
            action = f"connects to its own server at the fixed port {endpoint.port}"
            self.refuse(Breach(action, Resource.HOST, [str(endpoint)], advice="let that server listen on port 0"))

    def _check_redis(self, database: int) -> None:
        if self.applies() and database not in (self.permit.redis_databases or ()):
            self.refuse(Breach(f"connects to database {database} of a Redis server"))

    def on_send(self, sender: Any, address: object) -> None:
        if endpoint := self.endpoint_of(address):
            self.check_endpoint(endpoint, sender.type)

    def on_bind(self, unbound: Any, address: object) -> None:
        super().on_bind(unbound, address)
        if (endpoint := Endpoint.of_socket(address)) and endpoint.port == 0:
            self._confinement.steer(unbound)

    def _on_lookup(self, host: Any, port: object, *_: object) -> None:
        """Refuse a connection already now, before the lookup of its host can fail with a less helpful error."""
        name = os.fsdecode(host or "")
        if _is_remote_name(name) and str(port).isdecimal() and int(str(port)):
            self.check_endpoint(Endpoint(name, int(str(port))))

    def _remembering_names(self, getaddrinfo: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(getaddrinfo)
        def look_up(host: Any, *arguments: Any, **options: Any) -> Any:
            found = getaddrinfo(host, *arguments, **options)
            if _is_remote_name(name := os.fsdecode(host or "")):
                for *_, (address, *_) in found:
                    # Leave out loopback, or every later connection to this machine would appear under this name.
                    if not ipaddress.ip_address(address).is_loopback:
                        self._names_by_address[address] = name
            return found

        return look_up

    def _recording_ports(self, bind: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(bind)
        def bind_and_record(unbound: socket.socket, address: object, /) -> None:
            bind(unbound, address)
            if unbound.family in (socket.AF_INET, socket.AF_INET6):
                self.listeners.add(unbound.getsockname()[1], unbound.type)

        return bind_and_record

    # Processes

    def check_program(self, program: str) -> None:
        if _acting_package() in self.trusted_packages or self.permit.policy.allows_program(program):
            return
        if not self._confinement.covers_programs:
            super().check_program(program)
        post(
            Topic.ADVICE,
            f"{calling_line()}: the code starts {program}, which runs in the sandbox: the kernel may refuse its writes"
            f" and connections without Fencepost noticing; if it needs any, pass {Resource.PATH.option} or"
            f" {Resource.HOST.option}, and {Resource.PROGRAM.option} {os.path.basename(program)} hides this warning",
        )

    def _watching_interpreters(self, module: Any) -> patched:
        """A subinterpreter inherits no audit hook, so it is like another program. Its start has no audit event."""
        create = module.create

        @functools.wraps(create)
        def check_and_create(*arguments: Any, **options: Any) -> Any:
            if self.applies():
                self.check_program(sys.executable)
            return create(*arguments, **options)

        return patched(module, "create", check_and_create)

    def check_signal(self, pid: int) -> None:
        if pid == posix.getpid() or _acting_package() in self.trusted_packages:
            return
        parents = parents_by_process()
        if pid in parents:  # or it has ended, which the code may want to find out
            while pid not in (0, self._root_pid):
                pid = parents.get(pid, 0)
            if not pid:
                self.refuse(Breach("sends a signal to another process", advice="signal only processes that it starts"))


def _acting_package() -> str:
    """In an audit hook: return the top-level package that has decided to start or to signal a process."""
    packages = (str(frame.f_globals.get("__name__")).partition(".")[0] for frame in frames_from(audited_frame()))
    return next((package for package in packages if package not in _PROCESS_PLUMBING), "")


def _is_remote_name(host: str) -> bool:
    """Return whether a host is a name for another machine, rather than an IP address."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return host not in ("", "localhost", socket.gethostname())
    return False
