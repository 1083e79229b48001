"""How many tests run at the same time, that Ctrl-C works in them, and that a seed always draws the same."""

import os
import signal
from collections.abc import Iterator
from unittest import mock

import pytest
from hypothesis.internal.conjecture import providers

# Hypothesis also draws constants from our imported files. Without this, a seed depends on which tests are run.
vars(providers)["is_local_module_file"] = lambda _: False

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # as a shell does for whatever it starts with ``&``
    signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:  # noqa: ARG001 - pytest passes it by name
    """Two more than there are processors: many tests wait for a server, or for a lock."""
    return (os.cpu_count() or 1) + 2


@pytest.fixture(autouse=True)
def _restore_environment() -> Iterator[None]:
    """Loading a check file points ``DATABASE_URL`` and the like at its storage. The next test must not inherit that."""
    with mock.patch.dict(os.environ):
        yield
