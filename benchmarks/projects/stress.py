"""The loop of a stress test. This file is copied into each project."""

import threading
from concurrent.futures import ThreadPoolExecutor

ATTEMPTS = 10_000


class BugFound(Exception):
    """The invariant does not hold."""


def stress(reset, actors, invariant):
    """Run the actors at once, each in a thread, until their results violate the invariant."""
    start = threading.Barrier(len(actors))

    def act(actor):
        start.wait()
        return actor()

    with ThreadPoolExecutor(len(actors)) as pool:
        for _ in range(ATTEMPTS):
            reset()
            results = list(pool.map(act, actors))
            if not invariant(results):
                raise BugFound(results)
