"""The forked process that runs one check. It sends one message to its supervisor: a ``Result`` or a ``Hang``."""

import os
import signal
import time
from collections import Counter
from dataclasses import dataclass, field, replace
from multiprocessing.connection import Connection
from pathlib import Path

from fencepost.engine.context import Work
from fencepost.engine.process import move_into
from fencepost.engine.stopwatch import Activity, current
from fencepost.engine.trial import Trial
from fencepost.errors import DeadlineExceeded, Violation
from fencepost.notices import post_internal_error
from fencepost.registry import Technique
from fencepost.results import Check, Result
from fencepost.runner import results
from fencepost.stats import Stats
from fencepost.techniques.cancel import CANCELLED, within
from fencepost.techniques.simplify import undisturbed, without_luck

DEADLINE_SIGNAL = signal.SIGALRM  # "the time is up", sent twice a second
HANG_SIGNAL = signal.SIGUSR1  # "your call hangs: report it and exit"
GRACE_SIGNALS = 6  # a technique may notice the deadline and return by itself before it is interrupted
SUSPECT_CALL_S = 1.0


@dataclass(frozen=True)
class Hang:
    """A call did not return. The reproducer and the counters are empty if the child could not send them."""

    activity: Activity
    program: list[str] = field(default_factory=list)
    stats: Stats = field(default_factory=Stats)


class Deadline:
    """Raises ``DeadlineExceeded`` at the supervisor's signal, but only within ``with``."""

    def __init__(self, work: Work) -> None:
        self._work = work
        self._is_armed = False
        signal.signal(DEADLINE_SIGNAL, self._handle)

    def __enter__(self) -> None:
        self._is_armed = True

    def __exit__(self, *_: object) -> None:
        self._is_armed = False

    def _handle(self, *_: object) -> None:
        self._work.warnings += 1
        if not self._is_armed or self._work.warnings <= GRACE_SIGNALS:
            return
        activity = current()
        if activity.call and time.monotonic() - activity.began >= SUSPECT_CALL_S:
            return  # this call may hang, which is a finding: let the supervisor decide
        DeadlineExceeded.was_raised = True
        raise DeadlineExceeded


def run_check(work: Work, technique: Technique, check: Check, pipe: Connection) -> None:
    """Run the check and send its result. If that fails, ``Process`` sends the exception: there is no default result."""
    os.setpgid(0, 0)
    own_pid = os.getpid()
    move_into(work.folder)
    signal.signal(HANG_SIGNAL, lambda *_: _report_hang(work, pipe))
    deadline = Deadline(work)
    error = None
    try:
        with deadline:
            _run_technique(work, technique, check)
    except BaseException as raised:  # noqa: BLE001 - every way to end is a result
        error = raised
    if os.getpid() != own_pid:  # the code under test has forked
        return

    result = results.of_completion(work) if error is None else results.of_exception(work, check, error)
    if isinstance(error, Violation) and not error.is_late:
        result = _shrunk(work, technique, check, error, deadline) or result
    if os.getpid() == own_pid:
        pipe.send(results.with_counts(result, work))


def _run_technique(work: Work, technique: Technique, check: Check) -> None:
    if check.solution:
        work.explored.system.solution = Path(check.solution)
    if check.part == CANCELLED and technique.in_scene:
        within(technique.in_scene, work, adds_waits=technique.adds_waits)
    else:
        technique.run(work)


def _shrunk(work: Work, technique: Technique, check: Check, wrong: Violation, deadline: Deadline) -> Result | None:
    """Look for a simpler reproducer: first one without any fault, then one that does not depend on timing."""
    try:
        with deadline:
            without_fault = undisturbed(work, wrong)
            simplest = without_fault
            if simplest is None and technique.by_luck:
                simplest = without_luck(replace(work, did=Counter()), wrong)  # these trials do not count in the report
    except BaseException as error:  # noqa: BLE001 - the finding stands as it is
        if isinstance(error, Exception) and not DeadlineExceeded.was_raised:
            post_internal_error(error, f"while shrinking a finding of {check.technique}[{check.part}]")
        return None
    if simplest is None or simplest.is_late:
        return None
    result = results.of_violation(work.explored.system, check, simplest)
    return replace(result, finding=result.finding and replace(result.finding, without_fault=without_fault is not None))


def _report_hang(work: Work, pipe: Connection) -> None:
    program = Trial.latest.unfinished() if Trial.latest else []
    pipe.send(Hang(current(), program, results.stats_of(work)))
    os._exit(0)  # any cleanup could hang as well
