"""Configuration that ``tests`` and ``stateful_tests`` share."""

import os
import signal
from collections.abc import Iterator
from unittest import mock

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

# By default, Hypothesis fails a test if an example is slow to draw or to run, as any example is on a busy machine.
# Settings inherit from the profile when they are created, which can be before ``pytest_configure``.
settings.register_profile(
    "untimed",
    settings(),
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    # In CI, the default is True, which ignores --hypothesis-seed. The seed in pyproject.toml keeps CI deterministic.
    derandomize=False,
)
settings.load_profile("untimed")


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    if not pluginmanager.has_plugin("timeout"):  # the harness runs without it
        parser.addini("timeout", "ignored without pytest-timeout")


def pytest_configure(config: pytest.Config) -> None:
    _make_seeds_repeatable(config)
    _enable_signals()


def _make_seeds_repeatable(config: pytest.Config) -> None:
    """Stop Hypothesis from drawing constants that it finds in the imported modules of this project.

    Otherwise, the examples for a seed would depend on which tests are selected.
    """
    patch = pytest.MonkeyPatch()
    patch.setattr(providers, "is_local_module_file", lambda _path: False)  # not a public API; this fails if it is gone
    config.add_cleanup(patch.undo)


def _enable_signals() -> None:
    """Let SIGINT and SIGHUP reach the processes to which some tests send them.

    A shell ignores SIGINT in a command that it starts with ``&``, and ``nohup`` ignores SIGHUP. The processes of the
    tests would inherit that.
    """
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        # With a handler that does nothing, pytest still survives a hangup, and its subprocesses get the default.
        signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Use two more workers than there are processors, because many slow tests wait for a server or a lock.

    The quick tests would lose by that, since each worker first imports all tests.
    """
    return (os.cpu_count() or 1) + (0 if config.getoption("markexpr") == "not slow" else 2)


@pytest.fixture(autouse=True)
def _restore_environment() -> Iterator[None]:
    """Restore ``os.environ``, since loading a check file points ``DATABASE_URL`` and the like at its storage."""
    with mock.patch.dict(os.environ):
        yield
