"""Runs the setup function of a check file, once for all checks.

It runs in a fork, so that its connections and threads end with it, and only what it has stored remains.
"""

import signal
import time
import traceback
from dataclasses import replace
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path

from fencepost.base.callers import raising_line_if_known
from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line, shorten
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.fork import Fork, confine_to
from fencepost.gate.engine.loops import EventLoops
from fencepost.gate.target.functions import CheckFunction
from fencepost.gate.target.setup import CompletedSetup, declared_setup, takes_address
from fencepost.gate.target.target import Target
from fencepost.storage.guard.rules import guard
from fencepost.storage.scratch import scratch_directory
from fencepost.storage.time.clock import START

SETUP_TIMEOUT_S = 1800  # the migrations of a large project take minutes, even on an idle machine
ERROR_WIDTH = 300


def with_completed_setup(target: Target, directory: Path) -> Target:
    """Run the target's setup function, if it has one, on the storage of the import, which is in ``directory``."""
    function = declared_setup(target.module)
    if function is None:
        return target
    storage = target.storage
    clock = target.instruments.clock
    if storage.kind is None:  # unlike data on a server, the files of the import do not belong to the initial state
        storage.restore(directory, None)
    started = time.monotonic()
    with clock.frozen():
        before = storage.logical_content(storage.snapshot(directory))
        finished_at = _run_in_fork(target, function, directory)
        clock.move_to(finished_at)
        content = storage.snapshot(directory)
    if storage.logical_content(content) == before:
        raise ConfigError(
            f"{function.line}: {function.name}() stores nothing; make sure that it commits, and that it uses"
            f" the {'URL' if storage.kind else 'path'} that it can receive as its argument"
        )
    setup = CompletedSetup(
        name=function.name, content=content, elapsed_s=finished_at - START, duration_s=time.monotonic() - started
    )
    return replace(target, setup=setup)


def _run_in_fork(target: Target, function: CheckFunction, directory: Path) -> float:
    """Return the time on the frozen clock at which the function has finished."""
    with scratch_directory() as scratch, Fork(partial(_run, target, function, directory, scratch)) as fork:
        finished_at: float | None = fork.receive()
    if finished_at is None:
        raise ConfigError(
            f"{function.line}: {function.name}() exits the process, or does not return within {SETUP_TIMEOUT_S} s"
        )
    return finished_at


def _run(target: Target, function: CheckFunction, directory: Path, scratch: Path, pipe: Connection) -> None:
    confine_to(scratch)
    signal.signal(signal.SIGALRM, signal.SIG_DFL)  # the alarm kills this process, even while it hangs in C
    signal.alarm(SETUP_TIMEOUT_S)
    if target.effects:
        target.effects.stop_recording()
    instruments = target.instruments
    activity = ActivityMonitor()
    loops = EventLoops(instruments.clock, activity, has_connections=lambda: False)
    arguments = [target.storage.address(directory)] if takes_address(function) else []
    try:
        with (
            guard.allowing_unseen_drivers(),
            instruments.watching(lock_timeout_ms=None, sql_follows_clock=target.depends_on_time),
            instruments.clock.keeping_sleeps(),
            activity.running(f"{function.name}()"),
        ):
            loops.resolve(function(*arguments))
    except ConfigError:
        raise
    except BaseException as error:  # noqa: BLE001 - a management command fails with SystemExit
        raise _failure(function, error) from None
    if target.storage.kind is None:
        target.storage.snapshot(directory)  # this gives the files the time of the frozen clock
    pipe.send(instruments.clock.now())


def _failure(function: CheckFunction, error: BaseException) -> ConfigError:
    """Return the error to report, with a traceback that starts in the setup function."""
    report = traceback.TracebackException.from_exception(error)
    files = [frame.filename for frame in report.stack]
    own_file = function.function.__code__.co_filename
    if own_file in files:
        del report.stack[: files.index(own_file)]
    description = f"{type(error).__name__}: {shorten(one_line(str(error)), ERROR_WIDTH)}"
    line = raising_line_if_known(error) or function.line
    message = f"{line}: the setup function {function.name}() raised {description}"
    return ConfigError(message, "".join(report.format()).splitlines())
