"""Detects side effects on the process: changed settings, replaced functions, output, and leaked resources."""

import decimal
import gc
import locale
import logging
import os
import random
import signal
import socket
import sqlite3
import sys
import time
import warnings
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.host.descriptors import open_descriptors, path_of_descriptor
from fencepost.base.host.processes import has_live_children, thread_count
from fencepost.gate.engine.fork import STDERR, STDOUT
from fencepost.gate.target.environment import STORAGE_DIRECTORY

SETTLE_S = 1.0  # how long to wait for a thread or a process that is about to exit
SETTLE_POLL_S = 0.01
OUTPUT_BYTES = 100  # how much of any output the headline shows


def _standard_adapters() -> dict[type, object]:
    adapters = sqlite3.adapters.items()
    return {cls: adapter for (cls, _), adapter in adapters if cls.__module__ in sys.stdlib_module_names}


SETTINGS: Mapping[str, Callable[[], object]] = {
    "the working directory": os.getcwd,
    "the environment variables": lambda: dict(os.environ),
    "the state of the random module": random.getstate,
    "the decimal context": lambda: (decimal.getcontext().prec, decimal.getcontext().rounding),
    "the garbage collector's settings": lambda: (gc.isenabled(), gc.get_threshold()),
    "the warning filters": lambda: list(warnings.filters),
    "the root logger": lambda: (logging.root.level, list(logging.root.handlers)),
    "the locale": lambda: locale.setlocale(locale.LC_ALL),
    "the recursion limit": sys.getrecursionlimit,
    "the digit limit for int conversion": sys.get_int_max_str_digits,
    "the default socket timeout": socket.getdefaulttimeout,
    "sys.path": lambda: list(sys.path),
    "the sqlite3 adapters": _standard_adapters,
}
"""The process-wide settings, and how to read each."""


@dataclass(frozen=True)
class Change:
    """Something that code can do to its surroundings."""

    description: str
    may_settle: bool = False
    """Whether the change may go away by itself, like a thread that is about to exit."""
    can_deceive_checks: bool = False
    """Whether other checks rely on what was changed. Such a change is more than a warning."""


class Surroundings:
    """Records the state of this process and of its scratch directory, to compare with later.

    To make changes visible, it also redirects output, sets ``HOME`` and disables the garbage collector. None of that is
    undone, so use it only in the fork of a single check.
    """

    def __init__(self, scratch: Path) -> None:
        self._scratch = scratch
        self._pid = os.getpid()
        os.environ["HOME"] = str(scratch)
        logging.root.addHandler(logging.NullHandler())  # logging is fine, but without a handler it would print
        for descriptor in (STDOUT, STDERR):
            os.dup2(os.open(scratch / f"output {descriptor}", os.O_RDWR | os.O_CREAT), descriptor)
        gc.freeze()  # this makes the collections in ``find_change`` fast
        gc.disable()  # it is on by default, so a call of ``gc.enable()`` would go unnoticed

        self._hooks = _interpreter_hooks()
        self._functions = {name: _public_callables(name) for name in _loaded_standard_modules()}
        self._measurements = self._measure()

    def find_change(self) -> Change | None:
        """Return the first difference from the recorded state."""
        self._hold_stray_fork()
        if replaced := self._find_replaced():
            return Change(f"replaces {replaced}", can_deceive_checks=True)
        deadline = time.monotonic() + SETTLE_S
        while change := self._find_changed_measurement():
            if not change.may_settle or time.monotonic() > deadline:
                return change
            gc.collect()  # an unreachable object may still hold a descriptor
            time.sleep(SETTLE_POLL_S)
        return None

    def _hold_stray_fork(self) -> None:
        """Block in a fork that has returned from the code under test, until the supervisor kills it.

        It would otherwise finish the check and exit, which the original process could take for a proper cleanup.
        """
        while os.getpid() != self._pid:
            signal.pause()

    def _find_replaced(self) -> str | None:
        current_hooks = _interpreter_hooks()
        for name, hook in self._hooks.items():
            if current_hooks.get(name) != hook:
                return name
        for module_name, functions in self._functions.items():
            namespace = vars(sys.modules[module_name])
            if not functions.items() <= namespace.items():  # one fast comparison for the usual case
                name = next(name for name, function in functions.items() if namespace.get(name) is not function)
                return f"{module_name}.{name}"
        return None

    def _find_changed_measurement(self) -> Change | None:
        current = self._measure()
        for change in current | self._measurements:
            if current.get(change) != self._measurements.get(change):
                return change
        return None

    def _measure(self) -> dict[Change, object]:
        """Map each possible change to a measurement that differs once the change has happened."""
        sys.stdout.flush()
        sys.stderr.flush()
        values: dict[Change, object] = {}
        for descriptor in (STDOUT, STDERR):
            if output := os.pread(descriptor, OUTPUT_BYTES, 0):
                values[Change(f"prints {output!r}")] = True
        for path in self._files_outside_storage():
            values[Change(f"leaves the file {path} behind", may_settle=True)] = True
        values[Change("leaves a thread running", may_settle=True)] = thread_count()
        values[Change("leaves a child process running", may_settle=True)] = has_live_children()
        for target, count in Counter(map(path_of_descriptor, open_descriptors())).items():
            values[Change(f"leaks a file descriptor: {target or 'not a file'}", may_settle=True)] = count
        for name, read in SETTINGS.items():
            values[Change(f"changes {name}")] = read()
        return values

    def _files_outside_storage(self) -> list[str]:
        paths = []
        for directory, subdirectories, files in os.walk(self._scratch):
            for name in subdirectories + files:
                path = os.path.join(directory, name).removeprefix(f"{self._scratch}/")
                if path.partition("/")[0] != STORAGE_DIRECTORY:
                    paths.append(path)
        return paths


def _loaded_standard_modules() -> list[str]:
    return sorted(sys.stdlib_module_names & sys.modules.keys())


def _public_callables(module_name: str) -> dict[str, object]:
    namespace = vars(sys.modules[module_name])
    return {name: value for name, value in namespace.items() if not name.startswith("_") and callable(value)}


def _interpreter_hooks() -> dict[str, object]:
    """Return the signal handlers, tracers, streams and modules that all code shares, by their names in the report."""
    hooks: dict[str, object] = {f"the {number.name} handler": signal.getsignal(number) for number in signal.Signals}
    hooks["the trace function"] = sys.gettrace()
    hooks["the profile function"] = sys.getprofile()
    for stream in ("stdin", "stdout", "stderr"):
        hooks[f"sys.{stream}"] = getattr(sys, stream)
    for name in _loaded_standard_modules():
        hooks[f"the module {name}"] = sys.modules[name]
    return hooks
