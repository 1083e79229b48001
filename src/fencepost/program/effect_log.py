"""The reproducer tools that show and count the calls of effects, and that kill a process next to one."""

import itertools
import os
import signal
import sys
import tempfile
from collections.abc import Callable, Collection
from typing import IO, Any

from fencepost.base.effect_calls import count_matches, describe_arguments, effect_text
from fencepost.program.effects import Arguments, watch_effects
from fencepost.program.forks import in_a_copy


class EffectLog:
    """The calls of effects in this process and its forks."""

    file: IO[bytes]

    def __init__(self) -> None:
        self.at_point: Callable[[], object] = lambda: None
        """Called just before and just after each effect."""

    def add(self, name: str, arguments: Arguments) -> None:
        text = effect_text(name, describe_arguments(arguments))
        self.at_point()
        self.file.write(f"{text}\n".encode())
        sys.stdout.write(f"effect: {text}\n")
        sys.stdout.flush()  # the process may be killed next
        self.at_point()


EFFECT_LOG = EffectLog()


def show_effects(effects: Collection[Any]) -> None:
    """Replace these functions with stubs that print and count their calls."""
    EFFECT_LOG.file = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115 - it lasts as long as the stubs
    watch_effects(effects, EFFECT_LOG.add)


def times_called(pattern: str) -> int:
    """Return how many calls of effects so far match the pattern, in which ``...`` stands for anything."""
    descriptor = EFFECT_LOG.file.fileno()
    content = os.pread(descriptor, os.fstat(descriptor).st_size, 0)
    return count_matches(pattern, content.decode().splitlines())


def killed_at_effect(call: Callable[[], object], number: int, *, after: bool) -> None:
    """Run ``call`` in a child process that is killed just before or after its effect with this number, from 1."""
    points = itertools.count(1)
    fatal_point = 2 * number if after else 2 * number - 1

    def at_point() -> None:
        if next(points) == fatal_point:
            signal.raise_signal(signal.SIGKILL)

    def run() -> None:
        EFFECT_LOG.at_point = at_point
        call()

    in_a_copy(run)
