"""Keeps the engine's own opens from counting as restarts, for a target whose ``open`` recovers unfinished jobs.

Many small queues run ``UPDATE jobs SET state = 'new' WHERE state = 'running'`` when they are opened. But each trial
restores a snapshot and then opens its handles, so no call would ever meet a running job. For such a target:

- An open *before the first call* of a trial stands for a handle that was open all along. Its changes are undone.
- Any *later* open is a real restart, as after a kill. ``Trial`` then also allows the states that a restart leads to.
- The final state is always read after a restart, by the checks and by the baseline alike. So a process may be killed
  in the middle of its recovery, provided that the next one completes it.

The runner chooses this treatment only if the usual one gives no model, and then verifies that the calls on one handle
give the results of the new model. That fails if undoing the changes of ``open`` confuses its handle.
"""

from pathlib import Path
from typing import Any

from fencepost.drivers.files.patch import ignoring_files
from fencepost.gate.target.target import Target
from fencepost.storage.interception.failpoints import on_failpoint
from fencepost.storage.interception.tracing import paused


class Restarts:
    """Classifies the opens of one session. Unless the target recovers in ``open``, none of them is special."""

    def __init__(self, target: Target, directory: Path) -> None:
        self.count = 0
        """How many opens of this process were real restarts."""
        self._target = target
        self._directory = directory
        self._has_made_call = False
        self._content: Any = None

    def note_restored(self, content: Any) -> None:
        """Begin a trial on this snapshot of the storage. It is None if there is nothing to recover."""
        self._has_made_call = False
        self._content = content

    def note_call(self) -> None:
        """Make each further open of this trial a real one."""
        self._has_made_call = True

    def note_opened(self) -> None:
        if not self._target.recovered_parts:
            return
        if self._has_made_call:
            self.count += 1
        elif self._content is not None:
            with ignoring_files(), on_failpoint(None), paused():
                self._target.storage.revert(self._directory, self._content)
