"""The clock for the scheduler's own time limits, which keeps running when a test freezes or mocks the time."""

from time import CLOCK_MONOTONIC, clock_gettime


def real_monotonic() -> float:
    """Like ``time.monotonic``. freezegun replaces that function under every name by which a module has imported it."""
    return clock_gettime(CLOCK_MONOTONIC)
