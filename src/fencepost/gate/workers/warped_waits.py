"""Makes the monotonic clocks of a worker process, and its usual ways to wait, follow a ``TimeWarp``."""

import contextlib
import enum
import functools
import os
import select
import selectors
import socket
import stat
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import like_builtin
from fencepost.deployment.protocol import DEPLOYMENT_SOCKET, DEPLOYMENT_VARIABLE
from fencepost.gate.workers.time_warp import TimeWarp, WakeSource
from fencepost.postgres_proxy.proxy import OPEN_PROXIES, PROXY_THREAD_NAME

REDIS_CATCH_UP_MS = 200


@contextlib.contextmanager
def follow_time_warp(warp: TimeWarp) -> Iterator[None]:
    """Patch the clocks and waits of this process within the context."""
    with (
        _warped_clocks(warp),
        _warped_sleep(warp),
        _warped_conditions(warp),
        _warped_join(warp),
        _exempt_proxy_threads(warp),
        _warped_selector(warp, selectors.DefaultSelector),
        _warped_selector(warp, selectors.PollSelector),  # for multiprocessing and subprocess
        _warped_select(warp),
        _warped_receive(warp, "recv"),
        _warped_receive(warp, "recv_into"),
    ):
        yield


@contextlib.contextmanager
def _warped_clocks(warp: TimeWarp) -> Iterator[None]:
    """Replace the monotonic clocks, also in modules that imported them by name, as ``threading`` does."""
    replacements = {
        time.monotonic: _disguised_as(time.monotonic, warp.monotonic),
        time.perf_counter: _disguised_as(time.perf_counter, warp.monotonic),
        time.monotonic_ns: _disguised_as(time.monotonic_ns, warp.monotonic_ns),
        time.perf_counter_ns: _disguised_as(time.perf_counter_ns, warp.monotonic_ns),
    }
    _rebind_in_all_modules({id(real): warped for real, warped in replacements.items()})
    try:
        yield
    finally:
        _rebind_in_all_modules({id(warped): real for real, warped in replacements.items()})


def _disguised_as(builtin: Callable[[], float], clock: Callable[[], float]) -> Callable[[], float]:
    """Wrap ``clock`` so that it is pickled by the name of the builtin, and can be stored in a class."""

    @functools.wraps(builtin)
    def read_clock(*_self: object) -> float:  # ``like_builtin`` is of no use here, as its result cannot be pickled
        return clock()

    return read_clock


def _rebind_in_all_modules(replacements: Mapping[int, object]) -> None:
    """Replace the global variables that refer to certain objects. The keys are ids: globals may be unhashable."""
    for module in list(sys.modules.values()):
        namespace = getattr(module, "__dict__", {})  # ``sys.modules`` can hold anything
        names = [name for name, value in namespace.items() if id(value) in replacements]
        for name in names:
            namespace[name] = replacements[id(namespace[name])]


def _warped_sleep(warp: TimeWarp) -> AbstractContextManager[None]:
    real_sleep = time.sleep

    def sleep(seconds: float) -> None:
        warp.wait(real_sleep, seconds)

    return patched(time, "sleep", like_builtin(sleep))


class _WarpedWaiter:
    """The lock on which a thread blocks in ``Condition.wait``, until ``notify`` releases it."""

    def __init__(self, warp: TimeWarp) -> None:
        self._warp = warp
        self._lock = threading.Lock()

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:  # noqa: FBT001, FBT002 - as a lock
        return self._warp.wait(lambda seconds: self._lock.acquire(timeout=seconds), timeout if blocking else 0)

    def release(self) -> None:
        self._lock.release()


def _warped_conditions(warp: TimeWarp) -> AbstractContextManager[None]:
    """Warp ``Condition.wait``, on which ``Event``, ``Queue``, ``Semaphore`` and ``Future`` are built."""

    def allocate_lock() -> object:
        # The type of locks is written in C and cannot be patched, but ``Condition.wait`` allocates a new lock for each
        # wait, so return a substitute there. Other callers need real locks, and only their name tells them apart.
        caller = sys._getframe(1).f_code.co_name  # noqa: SLF001 - documented despite its name
        return _WarpedWaiter(warp) if caller == "wait" else threading.Lock()

    return patched(threading, "_allocate_lock", allocate_lock)


def _warped_join(warp: TimeWarp) -> AbstractContextManager[None]:
    real_join = threading.Thread.join

    def join(thread: threading.Thread, timeout: float | None = None) -> None:
        def has_ended(seconds: float) -> bool:
            real_join(thread, seconds)
            return not thread.is_alive()

        warp.wait(has_ended, timeout)

    return patched(threading.Thread, "join", join)


def _exempt_proxy_threads(warp: TimeWarp) -> AbstractContextManager[None]:
    """Ignore the threads of the PostgreSQL proxy. They work only for a client, which counts as busy while it waits."""
    real_run = threading.Thread.run

    def run(thread: threading.Thread) -> None:
        with warp.exempting_this_thread() if thread.name == PROXY_THREAD_NAME else contextlib.nullcontext():
            real_run(thread)

    return patched(threading.Thread, "run", run)


def _warped_selector(warp: TimeWarp, selector_class: type[selectors.BaseSelector]) -> AbstractContextManager[None]:
    """Warp a selector, such as that in which the event loop of asyncio waits."""
    real_select = selector_class.select

    def select_events(selector: selectors.BaseSelector, timeout: float | None = None) -> object:
        if timeout is not None and timeout <= 0:
            return real_select(selector, timeout)
        source = _source_of(warp, {_peer_of_descriptor(descriptor) for descriptor in list(selector.get_map())})
        return warp.wait(lambda seconds: real_select(selector, seconds), timeout, source)

    return patched(selector_class, "select", select_events)


def _warped_select(warp: TimeWarp) -> AbstractContextManager[None]:
    """Warp ``select.select``, in which a worker typically waits for a notification from PostgreSQL."""
    real_select = select.select

    def select_ready(readers: Any, writers: Any, others: Any, timeout: float | None = None, /) -> object:
        readers, writers, others = list(readers), list(writers), list(others)
        if writers or (timeout is not None and timeout <= 0):
            return real_select(readers, writers, others, timeout)

        def poll(seconds: float) -> object:
            ready = real_select(readers, writers, others, seconds)
            return ready if any(ready) else None

        peers = {_peer_of_descriptor(reader) for reader in readers}
        return warp.wait(poll, timeout, _source_of(warp, peers or {_Peer.UNKNOWN})) or ([], [], [])

    return patched(select, "select", like_builtin(select_ready))


def _warped_receive(warp: TimeWarp, method: str) -> AbstractContextManager[None]:
    """Warp a method of sockets that blocks until data arrives, as in Redis's BLPOP."""
    real_receive = getattr(socket.socket, method)

    def receive(connection: socket.socket, *arguments: Any, **options: Any) -> Any:
        has_no_flags = len(arguments) == 1  # a flag such as MSG_DONTWAIT changes whether the call blocks
        timeout_s = connection.gettimeout()
        peer = _peer_of(connection) if has_no_flags and timeout_s != 0 else _Peer.UNKNOWN
        if peer is not _Peer.UNKNOWN and not _awaits_data(warp, connection, peer, timeout_s):
            raise TimeoutError("timed out")  # as the socket itself would
        return real_receive(connection, *arguments, **options)

    return patched(socket.socket, method, receive)


def _awaits_data(warp: TimeWarp, connection: socket.socket, peer: _Peer, timeout_s: float | None) -> bool:
    """Wait until the socket has data. Return False on a timeout, unless only the skipped time has caused it."""
    poller = select.poll()
    poller.register(connection, select.POLLIN)
    while True:
        leaps = warp.leaps
        if warp.wait(lambda seconds: poller.poll(seconds * 1000), timeout_s, _source_of(warp, {peer})):
            return True
        if peer is not _Peer.REDIS:
            return False
        if warp.leaps == leaps:  # a leap gives the server no time to respond, so the timeout starts anew after one
            # A long jump may also have passed the server's own timeout.
            return warp.is_fast_forwarding and bool(poller.poll(REDIS_CATCH_UP_MS))


class _Peer(enum.Enum):
    """What is at the other end of a socket or a pipe."""

    WORKER = enum.auto()  # or its deployment
    PIPE = enum.auto()
    REDIS = enum.auto()
    POSTGRES = enum.auto()
    UNKNOWN = enum.auto()  # such as another server, whose timers do not follow a jump


def _source_of(warp: TimeWarp, peers: set[_Peer]) -> WakeSource:
    def is_silent() -> bool:
        if peers <= {_Peer.WORKER, _Peer.REDIS}:
            return True
        if _Peer.UNKNOWN in peers or not warp.is_fast_forwarding:
            return False
        return not any(proxy.is_busy() for proxy in list(OPEN_PROXIES))

    return WakeSource(is_silent, is_redis=_Peer.REDIS in peers)


def _peer_of_descriptor(file: Any) -> _Peer:
    """Return the peer of a descriptor, or of an object that has one."""
    try:
        descriptor = file if isinstance(file, int) else file.fileno()
        if stat.S_ISFIFO(os.fstat(descriptor).st_mode):
            return _Peer.PIPE
        connection = socket.socket(fileno=descriptor)
    except AttributeError, OSError, ValueError:  # not a socket; if it is not valid at all, the real call says so
        return _Peer.UNKNOWN
    try:
        return _peer_of(connection)
    finally:
        connection.detach()  # otherwise the descriptor would be closed


def _peer_of(connection: socket.socket) -> _Peer:
    try:
        address = connection.getpeername()
    except OSError:  # not connected
        return _Peer.UNKNOWN
    proxies = [proxy.address for proxy in list(OPEN_PROXIES)]
    if isinstance(address, tuple):
        host, port, *_ = address
        if f":{port}/" in os.environ.get("REDIS_URL", ""):
            return _Peer.REDIS
        return _Peer.POSTGRES if any((proxy.host, proxy.port) == (host, port) for proxy in proxies) else _Peer.UNKNOWN
    # The ends of a ``socketpair`` have no names.
    if not address or address == os.path.join(os.environ.get(DEPLOYMENT_VARIABLE, ""), DEPLOYMENT_SOCKET):
        return _Peer.WORKER
    return _Peer.POSTGRES if any(proxy.socket_path == address for proxy in proxies) else _Peer.UNKNOWN
