"""Runs one experiment: faults for some minutes, then a time without any in which the backlog must drain."""

import sqlite3
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import psutil

from chaos import process
from chaos.fleet import history
from chaos.fleet.auditor import final_audit
from chaos.fleet.extensions import BadExperiment, describe
from chaos.fleet.faults import Fault, inject
from chaos.fleet.judge import Judge
from chaos.fleet.member import Phase
from chaos.fleet.supervisor import Fleet
from chaos.fleet.system import System
from chaos.hang_timer import TICK_S, HangTimer
from chaos.runner import short_path
from chaos.sandbox import raise_if_refused
from chaos.targets import Target
from chaos.trial import DATABASE_NAME

STALL_S = 30
"""How long the backlog may stay as it is, once the faults have ended. Waiting for a busy machine does not count."""
ERASE_LINE = "\r\x1b[K"
PROGRESS_S = 10
"""Between two lines of progress, unless they go to a terminal."""


@dataclass(frozen=True, kw_only=True)
class Plan:
    system: System
    seconds: float
    workers: int
    faults: Mapping[str, Fault]
    named_faults: Sequence[str]
    """Those that the user has asked for. It is a gap if one of them never strikes."""
    seed: int


@dataclass
class Interrupts:
    """A signal handler. The first Ctrl-C ends the faults, and the second gives up waiting for the backlog."""

    count: int = 0

    def __call__(self, *_signal: object) -> None:
        self.count += 1


@dataclass(eq=False)
class Conductor:
    plan: Plan
    target: Target
    directory: Path
    interrupts: Interrupts
    _errors: list[Exception] = field(default_factory=list)
    _progress_due_s: float = PROGRESS_S

    def run(self) -> Judge[Any]:
        """Run the fleet, and judge its history while that is written."""
        plan = self.plan
        database, file = self.directory / DATABASE_NAME, self.directory / history.FILE_NAME
        with process.start_process(self.target, database):
            pass  # it creates the tables, which the auditor and the faults expect
        self._judge = Judge(type(self.target), plan.system.replay())
        has_ended = threading.Event()
        with closing(history.HistoryWriter(file)) as writer, plan.system.roles(plan.workers) as roles:
            details = {"file": short_path(self.target.file), "seed": plan.seed, "named_faults": plan.named_faults}
            writer.log("start", "runner", program=self.target.name, **details)
            self._fleet = Fleet(self.target, database, roles, writer)
            try:
                with self._fleet.running():
                    events = history.read_events(file, lambda: not has_ended.is_set())
                    judging = self._in_a_thread(partial(self._judge.read, events))
                    self._inject_faults()
                    self._drain()
                if not self._judge.problem:  # or else the files stay as they were
                    final_audit(database, writer, plan.system.all_rows)
            finally:
                has_ended.set()
                if sys.stdout.isatty():
                    print(ERASE_LINE, end="", flush=True)
        judging.join()
        if self._errors:
            raise self._errors[0]
        return self._judge

    def _inject_faults(self) -> None:
        fleet = self._fleet
        threads = [self._in_a_thread(partial(self._repeat, name, fault)) for name, fault in self.plan.faults.items()]
        try:
            while self._elapsed_s < self.plan.seconds and not self.interrupts.count and self._goes_on():
                self._tick(f"{self._elapsed_s:.0f} of {self.plan.seconds:.0f} s")
        finally:
            fleet.faults_end.set()
        while any(thread.is_alive() for thread in threads) and self.interrupts.count < 2:
            self._tick("a fault has not ended")

    def _repeat(self, name: str, fault: Fault) -> None:
        try:
            inject(self._fleet, name, fault, self.plan.seed)
        except Exception as error:
            raise BadExperiment(f"the fault {name} raises {describe(error)}") from error

    def _drain(self) -> None:
        """Wait for the sources of new work to finish, then for the backlog, and then for the other members."""
        fleet = self._fleet
        sources = [name for name, role in fleet.roles.items() if role.is_source]
        left = f"the backlog does not drain after the last fault: {{}} {self.plan.system.items} are left"
        fleet.history.log("draining")
        for phase, measure, message in (
            (
                Phase.DRAINING,
                lambda: len(self._alive(sources)),
                "a call hangs, in {} of the producers and the operator",
            ),
            (Phase.DRAINING, self._backlog, left),
            (Phase.ENDING, lambda: len(self._alive(fleet.members)), "a call hangs, in {} of the processes"),
        ):
            fleet.shared.phase = phase
            if not self._wait_for_zero(measure, message):
                return
        fleet.history.log("drained")

    def _wait_for_zero(self, measure: Callable[[], int | None], message: str) -> bool:
        """Return whether a number has come down to 0. It is stuck once each member has had the time to lower it."""
        lowest = None
        timers: defaultdict[str, HangTimer] = defaultdict(partial(HangTimer, STALL_S))
        while self._goes_on() and self.interrupts.count < 2:
            self._resume_all()
            alive = self._alive(self._fleet.members)
            count = measure()
            if count == 0:
                return True
            if count is not None and (lowest is None or count < lowest):
                lowest = count
                timers.clear()
            with suppress(psutil.NoSuchProcess):
                if all([timers[name].has_run_out(pid) for name, pid in alive.items()]):  # noqa: C419 - each must tick
                    self._fleet.history.log("stuck", message=message.format(lowest or "some"))
                    return False
            self._tick("the faults have ended")
        return False

    def _resume_all(self) -> None:
        """A fault may have left a process stopped, or its trap may have sprung only as the fault ended."""
        for name in self._fleet.roles:
            with suppress(psutil.NoSuchProcess):
                self._fleet.process(name).resume()

    def _backlog(self) -> int | None:
        """Return None if the file is locked."""
        with closing(sqlite3.connect(self._fleet.database, timeout=0)) as con, suppress(sqlite3.Error):
            return self.plan.system.backlog(self._fleet, con)
        return None

    def _alive(self, names: Iterable[str]) -> dict[str, int]:
        return {name: pid for name in names if (pid := self._fleet.slots[name].pid)}

    def _goes_on(self) -> bool:
        return not self._judge.problem and not self._errors

    @property
    def _elapsed_s(self) -> float:
        return self._fleet.history.elapsed_ms() / 1000

    def _tick(self, state: str) -> None:
        time.sleep(TICK_S)
        raise_if_refused()
        self._fleet.require_a_supervisor()
        seen = self._judge.measurements
        counts = f"{seen.calls:,} calls checked, {seen.delivered:,} {self.plan.system.items} delivered"
        line = f"{state}: {counts}, {seen.backlog[-1] if seen.backlog else 0} waiting, {len(seen.faults)} faults"
        if sys.stdout.isatty():
            print(f"{ERASE_LINE}{line}", end="", flush=True)
        elif self._elapsed_s >= self._progress_due_s:
            self._progress_due_s += PROGRESS_S
            print(line, flush=True)

    def _in_a_thread(self, function: Callable[[], None]) -> threading.Thread:
        """An error ends the run. The thread is a daemon, since a user's fault may never return."""

        def run() -> None:
            try:
                function()
            except Exception as error:  # noqa: BLE001 - the main thread raises it
                self._errors.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread
