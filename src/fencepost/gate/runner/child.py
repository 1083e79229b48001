"""The forked process in which one job runs. It sends its ``SecretValues``, and then the job's outcome or a ``Hang``."""

import os
import signal
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from pathlib import Path
from typing import IO, NoReturn, Protocol

from fencepost.base.text import secret_variables
from fencepost.findings.diagnostics import Diagnostic
from fencepost.gate.engine.activity import Activity, ActivityMonitor
from fencepost.gate.engine.fork import confine_to
from fencepost.gate.engine.hangs import HANG_SIGNAL, write_stacks_on_stall
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.stats import Stats


@dataclass(frozen=True)
class Hang:
    """A call did not return in time. All but the activity are empty if the child could not send them."""

    activity: Activity
    draft: Draft | None = None
    stats: Stats = field(default_factory=Stats)
    diagnostic: Diagnostic | None = None


@dataclass(frozen=True)
class SecretValues:
    """Those of the child's secret variables. A call may have set one, which the runner must hide as well."""

    values: list[str] = field(default_factory=lambda: list(secret_variables().values()), repr=False)


@dataclass(frozen=True)
class Workspace:
    """What a job gets from its process."""

    scratch: Path
    activity: ActivityMonitor
    pid: int = field(default_factory=os.getpid)
    """The process that the supervisor started for the job."""

    def exit_if_stray_fork(self) -> None:
        """Exit unless this is the job's own process.

        If the code under test calls ``os.fork``, both processes may return from the call. Only the original may report.
        """
        if os.getpid() != self.pid:
            os._exit(0)


class ChildJob[OutcomeT](Protocol):
    """Something that runs the code under test, and therefore needs a process of its own."""

    def run(self, workspace: Workspace) -> OutcomeT:
        """Do the work, and return something that can be pickled and is not None."""

    def describe_hang(self, activity: Activity) -> Hang:
        """Return what is known about a call that hangs. A signal handler calls this in the middle of ``run``."""
        return Hang(activity)


def run_job(job: ChildJob[object], scratch: Path, activity: ActivityMonitor, stacks: IO[str], pipe: Connection) -> None:
    """Run a job and send its outcome. If the job raises an exception, ``Fork`` sends the exception instead."""
    os.setpgid(0, 0)  # a new process group, which the supervisor can kill as a whole and Ctrl-C does not reach
    confine_to(scratch)
    workspace = Workspace(scratch, activity)

    def report_hang(*_: object) -> NoReturn:
        pipe.send(SecretValues())
        pipe.send(job.describe_hang(activity.current()))
        os._exit(0)  # skip all cleanup, which could hang as well

    signal.signal(HANG_SIGNAL, report_hang)
    write_stacks_on_stall(stacks)
    try:
        outcome = job.run(workspace)
    finally:
        workspace.exit_if_stray_fork()
        pipe.send(SecretValues())
    pipe.send(outcome)
