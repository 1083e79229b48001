"""Runs an actor in a thread of this process."""

import inspect
import os
import queue
import threading
from collections.abc import Callable, Coroutine, Sequence
from typing import TYPE_CHECKING, Any

from fencepost.base.call_sites import CallSite, current_frames
from fencepost.schedules import sleeping
from fencepost.schedules.actor import Actor, Backend
from fencepost.schedules.executions import ACTOR_NAMES, Inconclusive
from fencepost.schedules.hosts import Host, Sleep
from fencepost.schedules.memory_locks import MemoryLocks
from fencepost.schedules.messages import Command, Stop

if TYPE_CHECKING:
    import asyncio

THREAD_NAME = "fencepost actor"
JOIN_TIMEOUT_S = 10.0
"""How long an abandoned actor gets to finish. A thread cannot be killed, so it is left behind after that."""
RELAY_TIMEOUT_S = 0.5
"""Only short enough for the scheduler to notice a stall."""

Job = Callable[[], None]


class QueueLink:
    """Connects an actor with a scheduler in the same process."""

    def __init__(self) -> None:
        self.stops: queue.SimpleQueue[Stop] = queue.SimpleQueue()
        self.commands: queue.SimpleQueue[Command] = queue.SimpleQueue()

    def send(self, stop: Stop, /) -> None:
        self.stops.put(stop)

    def recv(self) -> Command:
        return self.commands.get()

    def next_stop(self, timeout_s: float) -> Stop | None:
        """On the scheduler's side, return the actor's next stop, or None after this time."""
        try:
            return self.stops.get(timeout=timeout_s)
        except queue.Empty:
            return None


class ActorThread:
    """A thread with its own event loop, which lasts for all executions as a worker thread of a server does."""

    def __init__(self) -> None:
        self._jobs: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._runner: asyncio.Runner | None = None
        # A daemon, so that an actor that never returns cannot keep the interpreter from exiting.
        self._thread = threading.Thread(target=self._work, name=THREAD_NAME, daemon=True)
        self._thread.start()

    def submit(self, job: Job) -> None:
        self._jobs.put(job)

    def await_here(self, coroutine: Any) -> object:
        """Within a job, run a coroutine to its end."""
        if self._runner is None:
            import asyncio  # noqa: PLC0415 - slow to import

            self._runner = asyncio.Runner()
        return self._runner.run(coroutine)

    def close(self, *, wait: bool) -> None:
        self._jobs.put(None)
        if wait:
            self._thread.join(JOIN_TIMEOUT_S)

    def _work(self) -> None:
        while job := self._jobs.get():
            job()
        if self._runner is not None:
            self._runner.close()


class ThreadHost(Host):
    """Runs ``function`` in a thread of its own, which awaits its result if that is a coroutine. Call ``close`` last.

    With ``submit``, the function instead runs in the thread to which that passes a job.
    """

    _actor: Actor

    def __init__(self, function: Callable[[], object], submit: Callable[[Job], object] | None = None) -> None:
        self._function = function
        self._own_thread: ActorThread | None = None
        if submit is None:
            self._own_thread = ActorThread()
            submit = self._own_thread.submit
        self._submit = submit
        self._link = QueueLink()
        self._backends: Sequence[Backend] = ()
        self._native_id = 0
        self._has_ended = threading.Event()
        self._has_ended.set()
        self._memory_locks = MemoryLocks()

    def close(self) -> None:
        """End the thread, if it is this host's own."""
        if self._own_thread is not None:
            self._own_thread.close(wait=self._has_ended.is_set())

    def prepare(self, number: int, backends: Sequence[Backend]) -> None:
        if not self._has_ended.is_set():
            raise Inconclusive(f"actor {ACTOR_NAMES[number]} is still running from an earlier schedule")
        self._link = QueueLink()
        self._actor = Actor(number, self._link, backends)
        self._backends = backends

    def start(self) -> None:
        self._has_ended.clear()
        self._submit(self._run)

    def send(self, command: Command) -> None:
        self._link.commands.put(command)

    def receive(self, timeout_s: float) -> Stop | None:
        if self._actor.is_relay:  # there is no need to wake up early and look at it
            timeout_s = max(timeout_s, RELAY_TIMEOUT_S)
        return self._link.next_stop(timeout_s)

    def hidden_sleep(self) -> Sleep | None:
        if self._actor.is_relay:
            return None
        pid = os.getpid()
        if self._is_active() or not sleeping.lock_sleep(pid, self._native_id):
            return None
        # It may wait for a thread that works for it, and it also sleeps in a lock after it has reported a stop.
        if not sleeping.all_asleep(pid) or self._is_active():
            return None
        sleep = sleeping.lock_sleep(pid, self._native_id)
        frame = current_frames().get(self._actor.thread or 0)
        is_plain_lock = frame is not None and frame.f_globals is not vars(threading)
        return Sleep.FOR_SIGNAL if sleep is Sleep.FOREVER and not is_plain_lock else sleep

    def hold_back(self) -> None:
        has_woken = sleeping.watch_for_waking(self._native_id)
        self._memory_locks.hold_back(self._actor, has_woken=lambda: has_woken() or not self._link.stops.empty())

    def expect_hidden_wait(self, site: CallSite | None) -> None:
        self._memory_locks.expect(site)

    def abandon(self) -> None:
        self.send(Command.RUN_FREELY)

    def join(self) -> None:
        self._has_ended.wait(JOIN_TIMEOUT_S)

    def _is_active(self) -> bool:
        if self._actor.is_in_backend or not self._link.stops.empty():
            return True
        return any(backend.is_busy() for backend in self._backends)

    def _run(self) -> None:
        actor = self._actor
        self._native_id = threading.get_native_id()
        try:
            with self._memory_locks.tracing(actor):
                actor.run(lambda: self._call(actor))
        finally:
            self._has_ended.set()

    def _call(self, actor: Actor) -> object:
        result = self._function()
        if self._own_thread is not None and inspect.iscoroutine(result):
            actor.coroutine = result
            return self._await(result, self._own_thread)
        return result

    def _await(self, coroutine: Coroutine[Any, Any, object], thread: ActorThread) -> object:
        return thread.await_here(coroutine)
