"""The stacks of other threads are read safely."""

import gc
import sys
import weakref

import pytest

from fencepost.program.call_sites import current_frames

pytestmark = pytest.mark.unit


def test_the_garbage_collector_is_off_only_while_the_frames_are_read(monkeypatch):
    monkeypatch.setattr(sys, "_current_frames", lambda: {"collects": gc.isenabled()})
    assert current_frames() == {"collects": False}
    assert gc.isenabled()


def test_the_frames_do_not_keep_local_variables_alive():
    """A cursor that outlives its function can keep a statement in progress, and make the next COMMIT fail."""

    class Cursor:
        pass

    def execute():
        cursor = Cursor()
        current_frames()
        return weakref.ref(cursor)

    assert execute()() is None
