"""The stacks of other threads are read safely."""

import subprocess
import sys
import weakref

import pytest

from fencepost.base.call_sites import current_frames


def test_the_frames_do_not_keep_local_variables_alive():
    """A cursor that outlives its function can keep a statement in progress, and make the next COMMIT fail."""

    class Cursor:
        pass

    def execute():
        cursor = Cursor()
        current_frames()
        return weakref.ref(cursor)

    assert execute()() is None


RETURNS_DURING_THE_WALK = """
import gc, threading
from fencepost.base.call_sites import call_stack, current_frames, frames_from

def inner(): has_entered.release(); may_return.acquire()
def middle(): inner()
def outer(): middle()
def work(): outer(); overwrite_the_stack()
exec("def overwrite_the_stack(): " + "".join(f"v{n} = " for n in range(60)) + "7; has_left.release(); end.acquire()")

def let_it_return(*_):
    gc.callbacks.clear()
    may_return.release()
    has_left.acquire()

for walk in (lambda: [site.function for site in call_stack(frame)],
             lambda: [each.f_code.co_name for each in frames_from(frame)][:4]):
    for allocations in range(1, 30):
        locks = has_entered, may_return, has_left, end = [threading.Lock() for _ in range(4)]
        for lock in locks: lock.acquire()
        thread = threading.Thread(target=work, daemon=True)
        thread.start()
        has_entered.acquire()
        frame = current_frames()[thread.ident]
        gc.collect()
        gc.callbacks.append(let_it_return)
        gc.set_threshold(allocations)
        print(*walk())
        gc.collect()
        end.release()
        thread.join()
"""


@pytest.mark.slow
def test_a_thread_may_return_during_any_garbage_collection_while_its_stack_is_read(tmp_path):
    """This runs in a process of its own, because a failure corrupts memory."""
    script = tmp_path / "walk.py"
    script.write_text(RETURNS_DURING_THE_WALK)
    output = subprocess.check_output([sys.executable, script], text=True)  # noqa: S603 - our own script
    assert set(output.splitlines()) == {"inner middle outer work"}
