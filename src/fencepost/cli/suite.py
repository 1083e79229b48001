"""``fencepost.checks``: the checks of a file as tests in the user's own pytest suite."""

import atexit
import warnings
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.guard.policy import Policy
from fencepost.notices import Notice, Topic
from fencepost.report import messages
from fencepost.results import Check, Result, Status, random_seed
from fencepost.runner import Runner, RunnerContext
from fencepost.text import indented, one_line


def make_test(
    file: Path, seed: int | None, effort: float, allow_hosts: Iterable[str], *, block_network: bool
) -> Callable[[Check], None]:
    """Load the file in a runner, and return a test function that is parametrized with its checks."""
    policy = Policy.of(allow_hosts, block_network=block_network)
    runner = Runner(file, context=RunnerContext(policy=policy, on_notice=_show_notice))
    atexit.register(runner.close)  # the checks are needed during collection, when no fixture can own the runner
    chosen_seed = random_seed() if seed is None else seed

    @pytest.mark.parametrize("check", runner.checks, ids=lambda check: f"{check.technique}-{check.part}")
    def test(check: Check) -> None:
        result = runner.run(replace(check, seed=chosen_seed, effort=effort))
        _report_to_pytest(result, chosen_seed)

    return test


def _report_to_pytest(result: Result, seed: int) -> None:
    """Fail or skip the current test, or return if the check passed."""
    __tracebackhide__ = True  # pytest then attributes a skip to the test
    if result.failed:
        lines = [result.message, *indented(result.reproducer), f"  seed: {seed}"]
        pytest.fail("\n".join(lines), pytrace=False)
    if result.unseen_drivers:
        pytest.fail(messages.unseen_drivers(result.unseen_drivers), pytrace=False)
    if result.status is Status.TIMED_OUT:
        pytest.skip(f"timed out {result.message}, without a finding until then")
    if result.status is Status.SKIPPED and not result.stats.tried_anything:
        pytest.skip(f"not tried: {result.message}")


def _show_notice(notice: Notice) -> None:
    if notice.topic is Topic.WARNING:
        # This belongs in pytest's summary of warnings, but must not fail a suite that turns warnings into errors.
        with warnings.catch_warnings(action="always"):
            warnings.warn(one_line(notice.text), stacklevel=1)
    else:
        messages.print_notice(notice)
