"""A call changes its handle and its storage. It should change nothing else in its process, and leave nothing behind.

Only systems with a contract are asked: anybody else's library may print, keep a thread or a cache.
"""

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
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import psutil

from fencepost.engine.context import SHORT, Explored, Work, by_operation
from fencepost.engine.trial import Trial
from fencepost.errors import Violation
from fencepost.model.base import Operation
from fencepost.reproducer import render as story

SIMILAR = 12  # so many calls are made for each sort of reply
SETTLE_S = 1.0  # so long, a thread or process may still be there that has been told to end

VALUES: dict[str, Callable[[], object]] = {
    "the working directory": os.getcwd,
    "the environment": lambda: dict(os.environ),
    "the random numbers": random.getstate,
    "the context of decimals": lambda: (decimal.getcontext().prec, decimal.getcontext().rounding),
    "the collection of garbage": lambda: (gc.isenabled(), gc.get_threshold()),
    "the filters of warnings": lambda: [*warnings.filters],
    "the root logger": lambda: (logging.root.level, [*logging.root.handlers]),
    "the locale": lambda: locale.setlocale(locale.LC_ALL),
    "the limit of recursion": sys.getrecursionlimit,
    "the limit of digits": sys.get_int_max_str_digits,
    "the timeout of new sockets": socket.getdefaulttimeout,
    "the path of imports": lambda: [*sys.path],
    "how sqlite3 stores values": lambda: {
        kind: how for (kind, _), how in sqlite3.adapters.items() if kind.__module__ in sys.stdlib_module_names
    },
}
"""What a call may change, and how to see it."""


def parts(explored: Explored) -> list[str]:
    """The import, with the first opening; and each operation."""
    return ["import", *(part for part in by_operation(explored) if part != SHORT)] if explored.system.contract else []


def tidy(work: Work) -> None:
    """Compare what there is before with what there is after the import, the first opening, and each call."""
    system = work.explored.system
    if work.part != "import":
        system.begin()
    surroundings = Surroundings(work.folder)
    if work.part == "import":
        system.begin()
        surroundings.compare(lambda does: Violation(f"import {system.name} {does}", [f"import {system.name}"]))
    with work.instance as instance:
        surroundings.compare(partial(_wrong, Trial(instance)))
        work.did["calls"] += 1
        scenes = (scene for scene in work.explored.kinds if scene.call.function == work.part)
        for scene in (scene for scene in scenes if not instance.was_tried(scene, times=SIMILAR)):
            trial = Trial(instance, scene)
            trial.story.append(Operation(scene.call, instance.call(scene.call)))
            instance.close()
            surroundings.compare(partial(_wrong, trial))
            work.did["calls"] += 1


def _wrong(trial: Trial, does: str) -> Violation:
    return trial.wrong(f"{story.program(trial.subject, trial.story)[-1].partition('  # ')[0].strip()} {does}")


class Surroundings:
    """What there is in the process, and in its folder, before the system is used."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        os.environ["HOME"] = str(folder)
        logging.root.addHandler(logging.NullHandler())  # what is logged is for the caller to show
        for number in (1, 2):
            os.dup2(os.open(folder / f"output {number}", os.O_RDWR | os.O_CREAT), number)
        gc.freeze()  # what is here already need not be looked through again
        gc.disable()  # if it is as it is everywhere, nobody sees that it was switched on
        self.relied_on, self.rest = _relied_on(), self._rest()
        for of in filter(None, self.relied_on):
            self.relied_on[of] = {key: it for key, it in self.relied_on[of].items() if key[0] != "_" and callable(it)}

    def compare(self, wrong: Callable[[str], Violation]) -> None:
        """Raise what the call has changed or left. It is advice, unless other checks may be deceived by it."""
        there, until = _relied_on(), time.monotonic() + SETTLE_S
        for of, before in self.relied_on.items():
            if not before.items() <= there[of].items():
                name = next(name for name in before if there[of].get(name) is not before[name])
                raise wrong(f"replaces {of}{name}").having(must=True)
        while (now := self._rest()) != self.rest:
            does = next(does for does in now | self.rest if now.get(does) != self.rest.get(does))
            if time.monotonic() > until or not does.startswith("leaves"):
                raise wrong(does)
            gc.collect()
            time.sleep(0.01)

    def _rest(self) -> dict[str, object]:
        """Each key says what a call has done after which the value is another one."""
        sys.stdout.flush()
        sys.stderr.flush()
        written = [os.pread(number, 100, 0) for number in (1, 2)]
        files = [os.path.join(at, each) for at, folders, names in os.walk(self.folder) for each in folders + names]
        files = [file.removeprefix(f"{self.folder}/") for file in files]
        opened, children = Counter(map(os.readlink, os.scandir("/proc/self/fd"))), list[psutil.Process]()
        with suppress(ChildProcessError):  # there is none: to look for them takes long
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
            children = psutil.Process().children()
        return {
            **{f"prints {text!r}": True for text in written if text},
            **{f"leaves the file {file}": True for file in files if file.partition("/")[0] != "storage"},
            "leaves a thread": len(os.listdir("/proc/self/task")),
            "leaves a process": any(each.status() != "zombie" for each in children),
            **{f"leaves a descriptor open: {target}": count for target, count in opened.items()},
            **{f"changes {name}": value() for name, value in VALUES.items()},
        }


def _relied_on() -> dict[str, dict[str, object]]:
    """What every check relies on: the handlers of signals and the like, and what each module of Python holds."""
    found: dict[str, object] = {f"the handler of {number.name}": signal.getsignal(number) for number in signal.Signals}
    found |= {"the function that traces": sys.gettrace(), "the function that profiles": sys.getprofile()}
    found |= {f"sys.{name}": getattr(sys, name) for name in ("stdin", "stdout", "stderr")}
    modules = {name: sys.modules[name] for name in sorted(sys.stdlib_module_names & sys.modules.keys())}
    found |= {f"the module {name}": module for name, module in modules.items()}
    return {"": found} | {f"{name}.": vars(module) for name, module in modules.items()}
