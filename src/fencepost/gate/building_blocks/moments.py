"""Finds the moments of a call at which Python can run a signal handler, or switch to another thread.

Either can happen when a function written in C returns. ``fencepost.program.moments`` acts at such a moment.
"""

import io
import os
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from types import FrameType
from typing import Any

from fencepost.base.call_sites import INSTALLED_PACKAGES, is_under_test
from fencepost.drivers.files.calls import OS_FILE_FUNCTIONS, FileVerb
from fencepost.findings.traces import Milestone
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.target.frameworks import FRAMEWORK_PACKAGES, FRAMEWORKS, WEB_PACKAGES
from fencepost.gate.target.target import Target
from fencepost.gate.violations.faults import FunctionReturn
from fencepost.model.base import Call
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation
from fencepost.program.effects import STUB_FILE
from fencepost.program.moments import MomentMatcher, at_moment, nth_return
from fencepost.program.threads import preempted
from fencepost.storage.interception.tracing import paused, record

INSTRUMENTATION = {"fencepost", "time_machine"}
"""Packages whose code runs within a call only during a check. A reproducer must count moments without them."""
DRIVERS = {"pg8000", "psycopg", "psycopg2"}
"""A check file imports these, but they are not the code under test."""
CHANGING_VERBS = {FileVerb.OPEN, FileVerb.WRITE, FileVerb.CREATE, FileVerb.DELETE, FileVerb.RENAME, FileVerb.LINK}
CHANGING_FUNCTIONS = {name for name, (verb, _) in OS_FILE_FUNCTIONS.items() if verb in CHANGING_VERBS}
FILE_MODULES = {os.name, "_io"}  # where the functions of ``os`` and the built-in ``open`` are defined
FILE_OBJECTS = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom, io.FileIO)
WRITING_METHODS = {"write", "writelines", "truncate"}


@dataclass(frozen=True)
class CodeLocation:
    """One instruction of a function."""

    code_id: int
    offset: int


def _record_preemption(_caller: FrameType) -> None:
    record(Milestone.PREEMPTED)


@dataclass(frozen=True)
class Moment:
    """The return of a C function within a call."""

    at: FunctionReturn
    location: CodeLocation | None
    """Where the function was called. None for an access to the storage, which counts wherever it is made."""

    def matcher(self, on_match: Callable[[FrameType], object] = _record_preemption) -> MomentMatcher:
        """Return a matcher for one call. It calls ``on_match`` at the moment, which adds that to the call's trace."""
        is_nth_return = nth_return(self.at.number, self.at.function)

        def matches(caller: FrameType, function: Any) -> bool:
            if _package_of(caller) in INSTRUMENTATION or not is_nth_return(caller, function):
                return False
            on_match(caller)
            return True

        return matches


def moments_of(session: Session, scenario: Scenario, *, skips_frameworks: bool = False) -> list[Moment]:
    """Make the call of a scenario, and return its moments.

    Two kinds of return count: from a C function that the target's code has called, and from an access to the storage,
    whoever makes it. For example, ``path.unlink(); new.rename(path)`` calls no C function itself while the file is
    missing.

    ``skips_frameworks`` leaves out the hundreds within a framework, except where it manages connections.
    """
    moments = []
    returns: Counter[str] = Counter()
    file_accesses = _FileAccesses()
    is_own = partial(_is_application if skips_frameworks else _is_in_packages, _own_packages(session.target))

    def note_return(caller: FrameType, function: Any) -> bool:
        if _package_of(caller) not in INSTRUMENTATION:
            returns[function.__name__] += 1
            at = FunctionReturn(function.__name__, returns[function.__name__])
            location = CodeLocation(id(caller.f_code), caller.f_lasti)
            if file_accesses.includes(function, location) or session.storage.is_driver_return(function):
                moments.append(Moment(at, location=None))
            elif is_own(caller) or caller.f_code.co_filename == STUB_FILE:
                moments.append(Moment(at, location))
        return False  # never match, so that the profiler sees the whole call

    session.go_to(scenario)
    session.clients.open_two()
    at_moment(lambda: session.invoker.call(scenario.call), note_return, action=lambda: None)
    return moments


def call_with_pause(trial: Trial, call: Call, moment: Moment, action: Callable[[], object]) -> Operation:
    """Make a call, and run the action at this moment of it. The operation is neither recorded nor checked."""
    operations = []

    def pause() -> None:
        with preempted(), paused():
            action()

    at_moment(lambda: operations.append(trial.call(call)), moment.matcher(), pause)
    return operations[0]


class _FileAccesses:
    """Recognizes the C functions that open or change a file during one call.

    A loop that writes to one file object counts once, because ``json.dump(data, file)`` writes hundreds of pieces.
    """

    def __init__(self) -> None:
        # A reference to a file object would keep it from being closed, so this holds its id.
        self._writes: set[tuple[CodeLocation, int]] = set()

    def includes(self, function: Any, location: CodeLocation) -> bool:
        if function.__name__ in CHANGING_FUNCTIONS and getattr(function, "__module__", None) in FILE_MODULES:
            self._writes.clear()  # a file that is opened now may get the id of one that has been closed
            return True
        file = getattr(function, "__self__", None)
        if function.__name__ not in WRITING_METHODS or not isinstance(file, FILE_OBJECTS):
            return False
        write = (location, id(file))
        is_new = write not in self._writes
        self._writes.add(write)
        return is_new


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_in_packages(packages: set[str], frame: FrameType) -> bool:
    return _package_of(frame) in packages


def _is_application(own_packages: set[str], frame: FrameType) -> bool:
    package = _package_of(frame)
    if package in FRAMEWORK_PACKAGES:
        return package in own_packages and any(framework.manages_in(frame) for framework in FRAMEWORKS)
    if package in own_packages:
        return True
    is_in_project = is_under_test(frame) and INSTALLED_PACKAGES not in frame.f_code.co_filename
    return is_in_project and not WEB_PACKAGES.isdisjoint(own_packages)  # a view, which only the framework imports


def _own_packages(target: Target) -> set[str]:
    """Return the packages of the code under test: the check file and what it imports, without the standard library."""
    modules = {target.module.__name__, target.name}
    for value in vars(target.module).values():
        # A function or a class has a ``__module__``, and a module has only its ``__name__``.
        modules.add(str(getattr(value, "__module__", None) or getattr(value, "__name__", "")))
    packages = {module.partition(".")[0] for module in modules}
    return packages - sys.stdlib_module_names - INSTRUMENTATION - DRIVERS
