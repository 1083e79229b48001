"""The runners of one file. Several threads may use them at the same time."""

import contextlib
import os
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from fencepost.gate.results import Check, Result
from fencepost.gate.runner.client import Runner, RunnerContext
from fencepost.gate.settings import RunSettings
from fencepost.storage.scratch import scratch_directory


class RunnerPool:
    """Reuses its runners, and starts another one whenever all of them are busy."""

    def __init__(self, path: Path, settings: RunSettings, context: RunnerContext) -> None:
        self._path = path
        self._context = context
        self._cleanup = contextlib.ExitStack()
        self._settings = replace(settings, shared_directory=str(self._cleanup.enter_context(scratch_directory())))
        self._all: list[Runner] = []
        self._idle: list[Runner] = []

    def close(self) -> None:
        for runner in self._all:  # each may have a server to stop, which they can do side by side
            runner.ask_to_stop()
        self._cleanup.close()

    @property
    def shared_tasks(self) -> int:
        """How many tasks of a queue's survey have begun. Nearly all of them are sequences of its search."""
        return len(os.listdir(self._settings.shared_directory))

    @contextlib.contextmanager
    def borrow(self) -> Iterator[Runner]:
        """Raise ``ConfigError`` if a new runner cannot load the file."""
        try:
            runner = self._idle.pop()  # atomic, unlike a test for emptiness followed by a pop
        except IndexError:
            runner = self._start()
        yield runner
        self._idle.append(runner)  # an exception has closed it

    def run(self, check: Check, survey: str) -> Result:
        """Run a check. Add the gaps of all runners, since one that has only shared a search never reports its own."""
        with self.borrow() as runner:
            runner.follow(survey, goes_on=False)
            result = runner.run(check)
        gaps = dict.fromkeys([*result.gaps, *(gap for each in self._all for gap in each.gaps)])
        drivers = dict.fromkeys(driver for each in self._all for driver in each.unseen_drivers)
        return replace(result, gaps=list(gaps), unseen_drivers=list(drivers))

    def _start(self) -> Runner:
        is_known_to_repeat = bool(self._all) and not self._all[0].ready.must_repeat
        runner = Runner(self._path, replace(self._settings, is_known_to_repeat=is_known_to_repeat), self._context)
        self._all.append(self._cleanup.enter_context(runner))
        return runner
