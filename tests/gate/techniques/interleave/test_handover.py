"""A call that gets a lock after another one reads a later time."""

from fencepost.gate.engine.handover import Handover
from fencepost.storage.time.clock import VirtualClock


def test_time_passes_only_if_another_call_has_run():
    clock = VirtualClock()
    handover = Handover(clock)
    with clock.frozen():
        start = clock.now()
        handover.pause()
        handover.resume()
        assert clock.now() == start

        clock.advance(1)  # another call starts, while this one waits for a lock
        handover.resume()
        assert clock.now() > start + 1
