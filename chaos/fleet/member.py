"""A process of the fleet, from the inside: its clock, its log, and the traps at which it stops or dies."""

import ctypes
import os
import re
import signal
import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import IntEnum
from functools import cached_property
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any, ClassVar

import psutil

from chaos.fleet.history import HistoryWriter
from chaos.process import LOCKED
from chaos.targets import Target

LEASE_MS = 1000
EPOCH_MS = 1_000_000
"""What the clocks read at the start. One that is skewed back must not go below 0."""
BEGIN = re.compile(r"\s*BEGIN\b", re.IGNORECASE)
COMMIT = re.compile(r"\s*(COMMIT|END)\b", re.IGNORECASE)
CONNECT = sqlite3.connect
OPENING = tuple(f"statement {number} of a connection" for number in range(2, 10))
"""Points for a trap. Before its first statement, a connection has nothing that could go stale."""


class Phase(IntEnum):
    RUNNING = 0
    DRAINING = 1
    """There is no more new work, and there are no more faults."""
    ENDING = 2


class Shared(ctypes.Structure):
    """What all processes share. There is no lock, since its holder could be stopped or killed."""

    _fields_: ClassVar[Any] = (("phase", ctypes.c_int), ("is_down", ctypes.c_bool), ("delay_s", ctypes.c_double))


class Slot(ctypes.Structure):
    """What the runner, a member and its successors share."""

    _fields_: ClassVar[Any] = (
        ("pid", ctypes.c_int),
        ("skew_ms", ctypes.c_int),
        ("progress", ctypes.c_long),  # how much new work the member has handed in
        ("trap", ctypes.c_char * 64),  # a hook, or the BEGIN of a function; the member clears it when it gets there
        ("trap_signal", ctypes.c_int),
        ("fatal_statement", ctypes.c_int),  # for the next process in this slot, counted from 1
    )


def begin_of(function: str) -> str:
    """Name the point at which a call has read whatever it reads without a lock."""
    return f"the BEGIN of {function}"


@dataclass(kw_only=True)
class Member:
    name: str
    target: Target
    database: Path
    history: HistoryWriter
    shared: Shared
    slots: dict[str, Slot]
    random: Random = field(default_factory=Random)
    commits_as: str = ""
    """The name under which commits and traps are logged, if another process logs the calls."""

    def __post_init__(self) -> None:
        self._supervisor = os.getppid()
        self._function = ""
        self.slot = self.slots[self.name]
        self._statements_left = self.slot.fatal_statement
        self.slot.fatal_statement = 0  # it applies to this process, and not to the next

    @cached_property
    def program(self) -> ModuleType:
        """The code under test. It is imported after the patch, in case it says ``from sqlite3 import connect``."""
        sqlite3.connect = self._connect
        return self.target.load()

    def works_in(self, *phases: Phase) -> bool:
        return self.shared.phase in phases and os.getppid() == self._supervisor

    def now_ms(self) -> int:
        return EPOCH_MS + self.history.elapsed_ms() + int(self.slot.skew_ms)

    def rest(self, mean_s: float) -> None:
        time.sleep(self.random.uniform(0, 2 * mean_s))

    def log(self, kind: str, **details: object) -> None:
        self.history.log(kind, self.name, **details)

    def invoke(self, function: str, *arguments: object) -> None:
        self._function = function
        self.log("invoke", function=function, arguments=arguments)

    @contextmanager
    def surviving_locks(self) -> Iterator[None]:
        """Log "database is locked", and go on after the block. Any other error of SQLite is a crash."""
        try:
            yield
        except sqlite3.OperationalError as error:
            if LOCKED not in str(error):
                raise
            self.log("locked")

    def call(self, function: str, arguments: tuple[object, ...], perform: Callable[[], object]) -> None:
        """Log a call with its result. An error that the model knows is a result, too."""
        self.invoke(function, *arguments)
        try:
            result = perform()
        except Exception as error:
            known = {each.value for each in self.target.model.Error}
            name = next((cls.__name__ for cls in type(error).__mro__ if cls.__name__ in known), None)
            if name is None:
                raise
            self.log("return", error=name)
        else:
            self.log("return", result=result)

    def reach(self, point: str) -> None:
        """The ``fault`` argument of the program."""
        if self.slot.trap == point.encode():
            number = self.slot.trap_signal  # read it first: once the trap is clear, a fault may set another
            self.slot.trap = b""
            self._signal_itself(number, point)

    def _signal_itself(self, number: int, point: str) -> None:
        if number == signal.SIGKILL:
            self.history.log("trap", self.commits_as or self.name, point=point)
        psutil.Process().send_signal(number)

    def _connect(self, *arguments: Any, **keywords: Any) -> Any:
        """Log each COMMIT that follows a write. The connection then holds the write lock, which orders those lines."""
        con = CONNECT(*arguments, **keywords)
        changes_at_begin = 0
        opening = iter(("statement 1", *OPENING))

        def before_statement(sql: str) -> None:
            nonlocal changes_at_begin
            self._statements_left -= 1
            if self._statements_left == 0:
                self._signal_itself(signal.SIGKILL, "its recovery")
            if point := next(opening, None):
                self.reach(point)
            if not con.in_transaction:
                changes_at_begin = con.total_changes
                if BEGIN.match(sql):
                    self.reach(begin_of(self._function))
            elif con.total_changes != changes_at_begin and COMMIT.match(sql):
                self.history.log("commit", self.commits_as or self.name)

        con.set_trace_callback(before_statement)
        return con
