"""The stacks of other threads are read safely."""

import gc
import sys

from fencepost.program.call_sites import current_frames


def test_the_garbage_collector_is_off_only_while_the_frames_are_read(monkeypatch):
    monkeypatch.setattr(sys, "_current_frames", lambda: {"collects": gc.isenabled()})
    assert current_frames() == {"collects": False}
    assert gc.isenabled()
