"""Two calls at once in one process: only one of them goes on at a time, and the places decide which one."""

from collections.abc import Callable
from concurrent.futures import Future, wait
from threading import Event
from typing import Any

from fencepost.engine.instance import Instance
from fencepost.failpoints import on_blocked

PATIENCE_S = 1.0
"""So long, one of them waits at most to hear that the other has ended or waits: some locks are not seen."""


class Beside:
    """What is done on the second handle in the middle of a call on the first: until it is over, has to wait for that
    call, or stops by itself. As the operating system would, the other one then goes on.
    """

    def __init__(self, instance: Instance) -> None:
        self.instance, self.over = instance, list[Future[Any]]()
        instance.uses_threads = True
        self.waits, self.may_go_on, self.stopped = Event(), Event(), False

    def begin(self, calls: Callable[[], object]) -> None:
        """Do it until it cannot go on."""
        self.over = [self.instance.in_thread(1, self._run, calls)]
        self.over[0].add_done_callback(lambda _: self.waits.set())
        self.waits.wait(PATIENCE_S)

    def _run(self, calls: Callable[[], object]) -> None:
        with on_blocked(self.stop):
            calls()

    def stop(self, _place: object = "") -> None:
        """Called by what is done: stand still here until the first call is over, or has to wait itself."""
        self.stopped |= not self.may_go_on.is_set()
        self.waits.set()
        self.may_go_on.wait()

    def go_on(self) -> None:
        """The first call waits."""
        self.may_go_on.set()
        wait(self.over, PATIENCE_S)

    def end(self) -> None:
        """The first call is over."""
        with self.instance.under_way("the call on the second handle"):
            self.may_go_on.set()
            for each in self.over:
                each.result()
