"""The reproducer tool that keeps a call from reaching its deadline merely because it takes turns with others."""

import contextlib
import time
from collections.abc import Iterator

from fencepost.base.debuggers import end_of_last_stop
from fencepost.base.patching.attributes import patch_permanently
from fencepost.program.turns import TURN_TAKER

PATIENCE_S = 1.0
"""A call that has run this long since its last pause is waiting for its deadline, so its clock catches up."""


@contextlib.contextmanager
def time_standing_still() -> Iterator[None]:
    """Stop this process's time of day during a call, as the check did. Use it within ``in_turns``."""
    import time_machine  # noqa: PLC0415 - it is slow to import, and most programs do not need it

    stopped_ns = time.time_ns()
    stopped_at_ns = time.monotonic_ns()
    is_running = False

    def time_ns() -> int:
        nonlocal is_running
        is_running |= time.monotonic() > max(TURN_TAKER.resumed_at, end_of_last_stop()) + PATIENCE_S
        return stopped_ns + time.monotonic_ns() - stopped_at_ns if is_running else stopped_ns

    with time_machine.travel(time.time()) as traveller:
        patch_permanently(traveller, "time_ns", time_ns)
        TURN_TAKER.resumed_at = time.monotonic()  # the import above does not count
        yield
