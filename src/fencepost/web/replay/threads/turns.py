"""Makes the threads of a replay take turns, and lets them finish before it ends.

To the scheduler, a replay is one actor, and a statement belongs to whichever actor is running. A second thread that
went on while the first one is paused would thus act for the other replay, and at another point in each execution.

Invariants
----------
- A thread takes a step only if it has the turn. It never loses the turn within a step.
- The turn passes to a thread once its holder and all older threads wait or have ended. So a job runs when its request
  waits for it, or else after the response. The races between the two are not explored.
- A replay responds only when no job is left, and gives up if one does not end.

Frames do not show every wait, so a thread that takes no step for a while counts as waiting. A wrong guess changes only
the order of the steps, which the scheduler reports as a divergence.
"""

import contextlib
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from concurrent.futures import thread as executors
from itertools import takewhile
from threading import Timer  # tests may replace it
from time import sleep  # a replay replaces `time.sleep`
from typing import Any, NoReturn

from fencepost.base.patching.attributes import patched
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.project import is_project_frame
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import Sleeping
from fencepost.web.replay.threads.frames import Frames, is_waiting, module_of, name_of, running_threads

LOOK_INTERVAL_S = 0.001
LOOKS_FOR_TURN = 200
LOOKS_FOR_END = 3000
"""Looks are counted instead of seconds, so that a busy machine gets more time."""

_STEP_MODULES = ("django.db.backends", "sqlalchemy.engine", "psycopg", "pg8000")


class TurnTakingLink(ExaminerLink):
    """A link on which a thread waits for its turn."""

    def __init__(self) -> None:
        super().__init__()
        self._holder: threading.Thread | None = None
        """The thread that has the turn. None outside of a replay."""
        self._yielding: set[threading.Thread] = set()
        self._turn_lock = threading.RLock()

    def ask(self, message: object) -> Any:
        if self._holder is None:
            return super().ask(message)
        if isinstance(message, Sleeping):
            with self._yielding_turn():
                self._let_others_run()
                return super().ask(message)
        self._take_turn()
        return super().ask(message)

    def give_up_on_thread(self, name: str) -> NoReturn:
        """End the replay. An event loop is woken through a socket, whose tripwire would hide this reason."""
        self._tripwires = ()
        self.end(NotExamined(f"hands work to a thread that a fork of its test lacks ({name})"))

    @contextlib.contextmanager
    def taking_turns(self) -> Iterator[None]:
        """Run a replay, and then the work that it has left to other threads."""
        work_item = executors._WorkItem  # noqa: SLF001 - a test may replace `submit`, and a module may have bound it
        jobs: list[Future[object]] = []

        def noted_work_item(job: Future[object], *arguments: Any) -> object:
            jobs.append(job)
            return work_item(job, *arguments)

        self._holder = threading.current_thread()
        with patched(executors, "_WorkItem", noted_work_item):
            yield
            with self._yielding_turn():
                self._finish(jobs)

    @contextlib.contextmanager
    def _yielding_turn(self) -> Iterator[None]:
        self._yielding.add(threading.current_thread())
        try:
            yield
        finally:
            self._yielding.discard(threading.current_thread())

    def _take_turn(self) -> None:
        own = threading.current_thread()
        looks = 0
        while True:
            with self._turn_lock:
                if self._holder is own:
                    return
                threads = running_threads()
                ahead = {self._holder, *takewhile(lambda thread: thread is not own, threads)}
                busy = self._busy({thread: frames for thread, frames in threads.items() if thread in ahead})
                looks = _count_look(looks, busy)
                if not busy or looks > LOOKS_FOR_TURN:
                    self._holder = own
                    return
            sleep(LOOK_INTERVAL_S)

    def _let_others_run(self) -> None:
        looks = 0
        while looks <= LOOKS_FOR_TURN and (busy := self._busy(running_threads())):
            looks = _count_look(looks, busy)
            sleep(LOOK_INTERVAL_S)

    def _finish(self, jobs: list[Future[object]]) -> None:
        looks = 0
        while True:
            has_jobs = not all(job.done() for job in jobs)
            threads = running_threads()
            busy = self._busy(threads)
            unfinished = [name_of(thread, frames) for thread, frames in threads.items() if _has_work(thread, frames)]
            if not (has_jobs or busy or unfinished):
                return
            looks = _count_look(looks, busy)
            if looks > LOOKS_FOR_END:
                where = f" ({unfinished[0]})" if unfinished else ""
                raise NotExamined(f"leaves work to a thread that does not finish when it is replayed{where}")
            sleep(LOOK_INTERVAL_S)

    def _busy(self, threads: dict[threading.Thread, Frames]) -> list[Frames]:
        others = [frames for thread, frames in threads.items() if frames and thread not in self._yielding]
        return [frames for frames in others if _is_in_step(frames) or not is_waiting(frames)]


def _count_look(looks: int, busy: list[Frames]) -> int:
    """Return the new number of looks. A step may be paused for any time, so the count starts anew with each."""
    return 0 if any(map(_is_in_step, busy)) else looks + 1


def _is_in_step(frames: Frames) -> bool:
    """Return whether a thread is in the middle of a step.

    This includes the wait for the turn, but neither a sleep nor a wait for a connection of a pool.
    """
    for frame in frames:
        if frame.f_code is TurnTakingLink.ask.__code__:
            return not isinstance(frame.f_locals.get("message"), Sleeping)
    return module_of(frames[0]) != "threading" and any(module_of(each).startswith(_STEP_MODULES) for each in frames)


def _has_work(thread: threading.Thread, frames: Frames) -> bool:
    """Return whether a thread has more to do, even if it waits. That of a library may wait for good."""
    functions = {frame.f_code.co_qualname: frame for frame in frames}
    if results := functions.get("Pool._handle_results"):
        return bool(results.f_locals["cache"])  # the unfinished jobs of a `ThreadPool`
    if not frames or "Queue.get" in functions:
        return False
    return isinstance(thread, Timer) or any(map(is_project_frame, frames))
