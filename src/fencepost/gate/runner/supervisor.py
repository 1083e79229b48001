"""Forks a process for each job, watches it for hangs, and cleans up after it."""

import os
import signal
import tempfile
from dataclasses import dataclass
from functools import partial
from typing import IO, cast

from fencepost.base.host.orphans import Reaper
from fencepost.base.host.process_trees import signal_process_group
from fencepost.base.text import add_secret_value, printable_lines
from fencepost.gate.engine.activity import Activity, ActivityMonitor
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.hangs import HANG_SIGNAL, STALL_SIGNAL, heartbeat_count
from fencepost.gate.engine.stopwatch import Stopwatch
from fencepost.gate.runner.child import ChildJob, Hang, SecretValues, run_job
from fencepost.gate.target.environment import STORAGE_DIRECTORY, Environment
from fencepost.storage.scratch import scratch_directory

POLL_S = 0.5
ENDLESS_WAIT_S = 2.0
"""The patience with a call that waits forever on the virtual clock. It may yet be waiting for a server."""
HANG_REPORT_S = 2.0  # how long a hanging child gets to send its reproducer


@dataclass(frozen=True, kw_only=True)
class TimeLimits:
    """The time limits of a job. Time in which its processes wait for a CPU does not count."""

    stall_s: float
    """The job is killed after this time without a ``heartbeat``."""
    call_s: float
    """A call that takes longer than this counts as a hang."""


@dataclass(frozen=True)
class Exit:
    """The child exited without sending anything."""

    activity: Activity


@dataclass(frozen=True)
class StalledChild:
    """The child was killed, because it made no progress for this long."""

    seconds: float
    stacks: list[str]
    """The lines that show where each of its threads stood."""


class Supervisor:
    """Runs the jobs of one loaded file, one at a time. Create it before the file is imported."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._reaper = Reaper()

    def run[OutcomeT](self, job: ChildJob[OutcomeT], limits: TimeLimits) -> OutcomeT | Hang | Exit | StalledChild:
        """Run a job in a child, and return how it ended. If the job raises an exception, raise it here."""
        with scratch_directory() as scratch, tempfile.TemporaryFile("a+", encoding="utf-8", errors="replace") as stacks:
            activity = ActivityMonitor()
            child = Fork(partial(run_job, job, scratch, activity, stacks))
            try:
                return cast("OutcomeT | Hang | Exit | StalledChild", _watch(child, activity, limits, stacks))
            finally:
                signal_process_group(signal.SIGKILL, child.pid)
                child.kill()
                self.kill_orphans()
                self._environment.storage.remove(scratch / STORAGE_DIRECTORY)

    def kill_orphans(self) -> None:
        """Kill every process that a job or an import left behind."""
        self._reaper.kill_all(except_children=self._environment.resources.services)


def _watch(child: Fork, monitor: ActivityMonitor, limits: TimeLimits, stacks: IO[str]) -> object:
    """Wait for the child's message, and signal the child if a call hangs."""
    stopwatch = Stopwatch(child.pid)
    elapsed_s = 0.0
    kill_at_s = limits.stall_s
    heartbeats = heartbeat_count()
    activity = Activity()
    activity_since_s = 0.0
    hang: Hang | None = None
    while elapsed_s < kill_at_s:
        if child.pipe.poll(POLL_S):
            message = child.receive()
            if not isinstance(message, SecretValues):
                return Exit(monitor.current()) if message is None else message
            for value in message.values:
                add_secret_value(value)
        elapsed_s = stopwatch.elapsed()
        if hang is None and (heartbeat_count() != heartbeats or monitor.current().waits_for_a_runner):
            heartbeats = heartbeat_count()
            kill_at_s = elapsed_s + limits.stall_s
        if monitor.current() != activity:
            activity = monitor.current()
            activity_since_s = elapsed_s
        patience_s = min(limits.call_s, ENDLESS_WAIT_S) if activity.waits_forever else limits.call_s
        if hang is None and activity.call and elapsed_s - activity_since_s > patience_s:
            hang = Hang(activity)  # the fallback, in case the child hangs in C and cannot run its signal handler
            kill_at_s = elapsed_s + HANG_REPORT_S
            os.kill(child.pid, HANG_SIGNAL)
    return hang or StalledChild(limits.stall_s, _last_stacks(child, stacks))


def _last_stacks(child: Fork, stacks: IO[str]) -> list[str]:
    os.kill(child.pid, STALL_SIGNAL)
    child.pipe.poll(HANG_REPORT_S)  # its death closes the pipe
    stacks.seek(0)
    return printable_lines(stacks.read().splitlines())
