"""A moment has the same number in each run of a call."""

import gc
import weakref

import pytest

from fencepost.program.moments import at_moment, nth_return

pytestmark = pytest.mark.unit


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
