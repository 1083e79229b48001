"""``fencepost.checks``: the checks of a file as tests in the user's own pytest suite."""

import atexit
import random
import warnings
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from fencepost.guard.policy import Policy
from fencepost.notices import Notice, Topic
from fencepost.runner import Check, Context, Runner, did_something, print_notice, unseen
from fencepost.text import one_line


def make_test(
    file: Path, seed: int | None, effort: float, allow_hosts: Iterable[str], *, block_network: bool
) -> Callable[[Any], None]:
    runner = Runner(file, context=Context(Policy.of(allow_hosts, block_network=block_network), _show))
    atexit.register(runner.close)
    chosen_seed = random.randrange(10**6) if seed is None else seed

    @pytest.mark.parametrize("check", runner.checks, ids=lambda check: f"{check.technique}-{check.part}")
    def test(check: Check) -> None:
        result = runner.run(replace(check, seed=chosen_seed, effort=effort))
        if result.failed:
            lines = [result.headline, *(f"    {line}" for line in result.program), f"  seed: {chosen_seed}"]
            pytest.fail("\n".join(lines), pytrace=False)
        if result.unseen_drivers:
            pytest.fail(unseen(result.unseen_drivers), pytrace=False)
        if result.timed_out:
            pytest.skip(f"timed out {result.timed_out}, without a finding until then")
        if result.verdict == "right" and result.headline and not did_something(result.did):
            pytest.skip(f"not tried: {result.headline}")

    return test


def _show(notice: Notice) -> None:
    if notice.topic is Topic.WARNING:
        with warnings.catch_warnings(action="always"):  # for pytest's summary, but never as an error
            warnings.warn(one_line(notice.text), stacklevel=1)
    else:
        print_notice(notice)
