"""What is known of a system: its model, its functions, where it keeps its state, and what it promises."""

import importlib.util
import inspect
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, Literal

from fencepost.errors import Clause, NoSystem
from fencepost.model.base import Model
from fencepost.storage.files import Files
from fencepost.system.contract import read
from fencepost.system.stopwatch import under_way


@dataclass
class System:
    """``subject``: functions, as in ``docs/your-system.md``. ``solution``: the file under test, if it solves an
    exercise; otherwise the subject itself is under test.
    ``tables``: how its rows are read and written, if they are its state. ``contract``: clauses that are tried as well.
    ``alone``: it promises nothing if it is used by more than one at a time. ``threads``: several may use one handle.
    ``forks``: a copy of the process may have it, too. ``shared``: several tasks may use it, if there are coroutines.
    ``plain``: it has no model but what it does by itself; its replies are compared as plain values, and what a call
    returns is also what later calls get. ``power_cut``: what it promises if the machine loses its power: nothing; that
    a call was made whole or not at all; and also that what has returned stays. ``versions``: folders with packages; an
    empty name stands for what is installed.
    """

    name: str
    model: Model
    subject: Any
    solution: Path | None = None
    storage: Any = field(default_factory=Files)
    tables: Any = None
    contract: Path | None = None
    alone: bool = False
    threads: bool = False
    forks: bool = False
    shared: bool = True
    plain: bool = False
    power_cut: Literal["nothing", "atomic", "durable"] = "atomic"
    versions: Sequence[str] = ()

    def begin(self) -> None:
        """Import the solution, if that has not been done: until then, none of its code has run in this process."""
        if self.solution and not getattr(self.subject, self.name):
            with under_way(f"import {self.name}"):
                setattr(self.subject, self.name, module_at(self.solution, self.name))

    def waits(self, operation: str) -> bool:
        """Whether this one is a coroutine."""
        return inspect.iscoroutinefunction(getattr(self.subject, operation, None))

    def clauses_on(self, subject: str) -> list[Clause]:
        """What the contract says on a technique, or on an operation."""
        clauses = read(self.contract).clauses if self.contract else ()
        named = getattr(self.subject, "CLAUSES", {}).get(subject, "").split()  # a user's file may name them, too
        return [it for it in clauses if it.name in named or f"`{subject}`" in it.source.partition("Also tried by:")[2]]


def module_at(path: Path, name: str) -> ModuleType:
    """The module in this file, wherever it lies, under this name. Nothing is written beside it."""
    spec = importlib.util.spec_from_file_location(name, path)
    if spec is None:
        raise NoSystem(f"{path}: the name of a Python file ends in .py")
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    exec(compiled(path, path.read_bytes()), vars(module))  # noqa: S102 - it is what we are here for
    return module


@cache
def compiled(path: Path, text: bytes) -> CodeType:
    """Compiled once, for all the processes that are forked from this one."""
    return compile(text, path, "exec", dont_inherit=True)
