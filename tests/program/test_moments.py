"""A moment has the same number in each run of a call."""

import gc
import threading
import weakref

from fencepost.program.moments import at_moment, nth_return
from fencepost.program.signals import interrupted


class Cycle:
    def __init__(self):
        self.itself = self


def test_what_the_garbage_collector_calls_is_no_moment():
    items = [1, 2, 3]
    seen = []

    def call():
        weakref.finalize(Cycle(), lambda: ["garbage"].pop())  # noqa: PLW0108 - only Python's own calls are profiled
        gc.collect()
        items.pop()
        items.pop()

    at_moment(call, nth_return(1, "pop"), lambda: seen.extend(items))
    assert seen == [1, 2]


def test_no_signal_arrives_between_a_with_statement_and_its_block():
    lock = threading.Lock()

    def by_statement():
        with lock:
            pass

    assert not interrupted(by_statement, 1, "__enter__")
    assert interrupted(lambda: lock.__enter__(), 1, "__enter__")  # noqa: PLW0108 - only Python's own calls are profiled
    assert lock.locked()
