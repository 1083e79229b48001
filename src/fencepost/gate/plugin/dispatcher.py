"""The threads that wait for the runners, while the main thread reports."""

import queue
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor

POLL_INTERVAL_S = 0.2  # how often warnings and progress are printed while no check finishes


class Dispatcher[T]:
    """Runs functions in a pool, and hands their results to the main thread.

    That thread must not wait on the pool's futures. ``concurrent.futures.wait`` locks them one by one, and Ctrl-C can
    leave one locked. Its worker could then never finish, and neither could the shutdown of the pool.
    """

    def __init__(self, pool: ThreadPoolExecutor) -> None:
        self._pool = pool
        self._finished: queue.SimpleQueue[Future[T]] = queue.SimpleQueue()
        self._remaining = 0

    def submit(self, function: Callable[[], T]) -> None:
        self._remaining += 1
        self._pool.submit(self._run, function)

    def results(self, meanwhile: Callable[[], object]) -> Iterator[T]:
        """Yield each result, also of the functions that are submitted in between. Call ``meanwhile`` during a wait."""
        while self._remaining:
            try:
                outcome = self._finished.get(timeout=POLL_INTERVAL_S)
            except queue.Empty:
                meanwhile()
            else:
                self._remaining -= 1
                yield outcome.result()

    def _run(self, function: Callable[[], T]) -> None:
        outcome: Future[T] = Future()  # the main thread sees it only when it is done
        try:
            outcome.set_result(function())
        except BaseException as error:  # noqa: BLE001 - the main thread raises it
            outcome.set_exception(error)
        self._finished.put(outcome)
