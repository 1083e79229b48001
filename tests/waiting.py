"""Waits for what sends no signal, such as a change of an unrelated process."""

import time
from collections.abc import Callable


def eventually[ResultT](condition: Callable[[], ResultT]) -> ResultT:
    """Return the first true result. Only the timeout of the test ends the wait otherwise."""
    while not (result := condition()):
        time.sleep(0.02)
    return result
