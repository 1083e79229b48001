"""A wait for a lock is recognized from the instruction at which a thread stands."""

import sys

import pytest

from fencepost.schedules.hosts import Sleep
from fencepost.schedules.sleeping import lock_call_at


class Probe:
    """Notes where its caller stands, as another thread would see it while a lock blocks."""

    def note(self, *_args, **_kwargs):
        frame = sys._getframe(1)
        self.place = (frame.f_code, frame.f_lasti)
        return self

    acquire = read = __enter__ = note

    def __exit__(self, *_):
        pass


@pytest.mark.parametrize(
    ("source", "sleep"),
    [
        ("with lock: pass", Sleep.FOREVER),
        ("lock.acquire()", Sleep.FOREVER),
        ("(lock\n.acquire())", Sleep.FOREVER),
        ("lock.__enter__()", Sleep.FOREVER),
        ("lock.acquire(True, 5)", Sleep.WITH_TIMEOUT),
        ("lock.acquire(timeout=5)", Sleep.WITH_TIMEOUT),
        ("lock.acquire(*[True, 5])", Sleep.WITH_TIMEOUT),
        ("lock.read()", None),
        ("lock.read(lock.acquire())", None),
        ("lock.acquire().read()", None),
        ("lock.acquire(); lock.read()", None),
        ("with lock: lock.read()", None),
    ],
)
def test_only_the_call_that_takes_a_lock_is_recognized(source, sleep):
    lock = Probe()
    exec(source, {"lock": lock})  # noqa: S102 - the sources above
    assert lock_call_at(*lock.place) is sleep
