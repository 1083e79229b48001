"""Forks a process for each check, enforces its time limits, and cleans up after it."""

import contextlib
import gc
import math
import os
import random
import signal
import time
from dataclasses import dataclass, replace
from functools import cache, partial

import psutil

from fencepost.engine.context import SHORT, Explored, Work
from fencepost.engine.inferred import Undisturbed
from fencepost.engine.instance import Instance
from fencepost.engine.process import Process
from fencepost.engine.stopwatch import IDLE, Stopwatch, clear, current
from fencepost.errors import ConfigError, Violation
from fencepost.guard.callers import raising_line
from fencepost.notices import post_internal_error
from fencepost.program.deployment import send
from fencepost.registry import Technique
from fencepost.results import Check, Result, Status, Variants
from fencepost.runner import results
from fencepost.runner.child import DEADLINE_SIGNAL, HANG_SIGNAL, Hang, run_check
from fencepost.storage.files import ours, scratch_directory
from fencepost.target.loader import Target

SOFT_LIMIT_SHARE = 0.55  # the rest of the time is needed to tell a slow call from one that hangs
HANG_REPORT_S = 2.0  # how long a hung child gets to send its reproducer
POLL_S = 0.5


@dataclass(frozen=True)
class Limits:
    """At ``soft_s`` a check is asked to stop, at ``hard_s`` it is killed. A call hangs after ``call_s``."""

    soft_s: float
    hard_s: float
    call_s: float


@dataclass(frozen=True)
class Exit:
    """The child ended without sending anything."""


def run(explored: Explored, technique: Technique, check: Check) -> Result:
    """Run the check in a forked process."""
    explored = _with_variants(explored, tuple(check.variants))
    system = explored.system
    if isinstance(system.model, Undisturbed):
        system.model.quiet.revive()
    if technique.explores:
        try:
            _explore_before_fork(explored, technique, check)
        except (ConfigError, Violation) as error:
            return Result(Status.ERROR, str(error.args[0]), reproducer=list(error.program))
        except Exception as error:  # noqa: BLE001 - the user's model can raise anything
            post_internal_error(error, f"while exploring {system.name}")
            what = "set-up failed" if system.plain else "its model cannot be explored"
            return Result(Status.ERROR, f"{system.name}: {what}: {results.describe(error)} ({raising_line(error)})")

    started = time.monotonic()
    ending = _fork(explored, technique, check)
    if isinstance(ending, Hang) and ending.activity.on_reused_handle:
        Instance.may_keep = False  # reuse may have caused the hang, so fresh handles have the last word
        started = time.monotonic()
        ending = _fork(explored, technique, check)
    result = replace(_result_of(ending, system, check), seconds=time.monotonic() - started)
    if technique.injects and explored.writes(check.part):
        result = replace(result, writer=check.part)
    return result


def _fork(explored: Explored, technique: Technique, check: Check) -> Result | Hang | Exit:
    with scratch_directory() as folder:
        clear()
        chance = random.Random(f"{check.seed} {check.technique} {check.part}")
        work = Work(explored, folder, check.part, chance, check.effort)
        child = Process(partial(run_check, work, technique, check))
        try:
            return _watch(child, _limits(explored.system, technique, check))
        except Exception as error:  # noqa: BLE001 - the child has failed to build its result
            post_internal_error(error, f"while reporting {check.technique}[{check.part}] of {explored.system.name}")
            return Result(Status.ERROR, f"internal error: {results.describe(error)}")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            child.kill()
            kill_orphans()
            explored.system.storage.remove(folder / "storage")


def _watch(child: Process, limits: Limits) -> Result | Hang | Exit:
    """Wait for the child's message. The stopwatch leaves out time spent waiting for a CPU."""
    stopwatch = Stopwatch(child.pid)
    deadline = limits.hard_s
    hang: Hang | None = None
    activity = IDLE
    activity_since = now = 0.0
    while now < deadline:
        if child.pipe.poll(POLL_S):
            message: Result | Hang | None = child.hear()
            return Exit() if message is None else message
        now = stopwatch.look()
        if current() != activity:
            activity = current()
            activity_since = now
        if hang is None and activity.call and now - activity_since > limits.call_s:
            hang = Hang(activity)  # the fallback, in case the child cannot run its signal handler
            deadline = now + HANG_REPORT_S
            os.kill(child.pid, HANG_SIGNAL)
        elif now > limits.soft_s:
            os.kill(
                child.pid, DEADLINE_SIGNAL
            )  # repeated, because the code under test may swallow ``DeadlineExceeded``
    return hang or Result(Status.ERROR, f"did not come to an end in {deadline:g} s")


def _result_of(ending: Result | Hang | Exit, system: Target, check: Check) -> Result:
    match ending:
        case Result():
            return ending
        case Hang(activity, program, stats):
            headline = f"{activity.call} does not return within {check.patience_s:g} s"
            return replace(results.of_fatal_call(system, check, headline), reproducer=program, stats=stats)
        case Exit():
            return results.of_fatal_call(system, check, "ended its process")


def _limits(system: Target, technique: Technique, check: Check) -> Limits:
    minimum_effort = 2 if technique.whole else 1  # real workers take seconds to start
    hard_s = check.limit_s * max(minimum_effort, check.effort)
    partial_run_counts = not (system.solution or technique.whole)
    soft_s = hard_s * SOFT_LIMIT_SHARE if partial_run_counts else math.inf
    return Limits(soft_s, hard_s, call_s=check.patience_s)


@cache
def _with_variants(explored: Explored, variants: Variants) -> Explored:
    """Return the same system with another variant of its model."""
    for name in variants:
        model = next(model for model in explored.system.model.variants if repr(model) == name)
        explored = Explored(replace(explored.system, model=model))
    return explored


def _explore_before_fork(explored: Explored, technique: Technique, check: Check) -> None:
    """Fill the cached properties here, so that every child inherits them."""
    _ = explored.short if check.part == SHORT else explored.kinds
    technique.prepare(explored)
    gc.freeze()  # a collection in the child would touch, and so copy, every page of states


def kill_orphans() -> None:
    """Kill all that a check has started. This process is a subreaper, so orphans become its children."""
    with contextlib.suppress(ChildProcessError):  # no child is left
        os.waitpid(-1, os.WNOHANG)
        while orphans := [process for process in psutil.Process().children() if process.pid not in ours]:
            send(signal.SIGKILL, orphans[0], orphans)
            os.waitpid(orphans[0].pid, 0)
