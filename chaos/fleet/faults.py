"""The faults. Each recurs every few seconds, at times that follow from the seed, and they overlap.

A fault is a function of the fleet and of a random generator. It lasts until it returns, and may return what it did.
"""

import signal
import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from itertools import count
from random import Random
from typing import NamedTuple

import psutil

from chaos.fleet.supervisor import POLL_S, Fleet

Fault = Callable[[Fleet, Random], "str | Strike | None"]

MEAN_GAP_S = 5
"""Between two starts of one fault. So all of these together block the file for about a third of the time."""
STATEMENTS_OF_A_RECOVERY = 10
"""Enough to open the file, and to begin the first call."""


class Missed(Exception):
    """A fault has had no effect, as when no call has reached its hook. It does not count."""


class Strike(NamedTuple):
    """What a fault has done after it has waited for its moment. That wait is no part of the fault."""

    since_ms: int
    detail: str


def kill(fleet: Fleet, random: Random) -> str:
    """SIGKILL at a random moment."""
    name = random.choice(fleet.members)
    fleet.process(name).kill()
    return f"{name} gets SIGKILL"


def kill_at_hook(fleet: Fleet, random: Random, fatal_statement: int = 0) -> Strike:
    """SIGKILL at a fault hook, or after the service has taken a job."""
    name, hook = random.choice([(name, hook) for name, role in fleet.roles.items() for hook in role.hooks])
    _trap(fleet, name, hook, signal.SIGKILL, fatal_statement)
    return Strike(fleet.history.elapsed_ms(), f"{name} gets SIGKILL at {hook}")


def kill_in_recovery(fleet: Fleet, random: Random) -> Strike:
    """SIGKILL at a fault hook, and again while the next process starts."""
    statement = random.randint(1, STATEMENTS_OF_A_RECOVERY)
    since_ms, detail = kill_at_hook(fleet, random, statement)
    return Strike(since_ms, f"{detail}, and again before statement {statement} of its recovery")


def pause(fleet: Fleet, random: Random) -> Strike:
    """SIGSTOP for longer than a lease, at a random moment or before a statement."""
    name, point = random.choice([(name, each) for name, role in fleet.roles.items() for each in role.pauses])
    if is_aimed := random.random() < 0.75:  # at a random moment, a member is usually idle
        _trap(fleet, name, point, signal.SIGSTOP)
    else:
        fleet.process(name).suspend()
    since_ms = fleet.history.elapsed_ms()
    fleet.sleep(fleet.lease_s * random.uniform(1.1, 2))
    with suppress(psutil.NoSuchProcess):  # another fault has killed it
        fleet.process(name).resume()
    return Strike(since_ms, f"{name} gets SIGSTOP{f' at {point}' if is_aimed else ''}")


def _trap(fleet: Fleet, name: str, point: str, number: int, fatal_statement: int = 0) -> None:
    """Have a member send itself a signal when it reaches a point, and wait for that."""
    slot = fleet.slots[name]
    if not fleet.trap_locks[name].acquire(blocking=False):
        raise Missed
    try:
        slot.fatal_statement = fatal_statement
        slot.trap_signal = number
        slot.trap = point.encode()  # last, since the member may reach it at once
        give_up = time.monotonic() + MEAN_GAP_S / 2
        while slot.trap and time.monotonic() < give_up and not fleet.faults_end.is_set():
            fleet.sleep(POLL_S)
        if slot.trap:
            slot.trap = b""
            slot.fatal_statement = 0
            raise Missed
    finally:
        fleet.trap_locks[name].release()


def slow_reader(fleet: Fleet, random: Random) -> None:
    """A read transaction for longer than a call waits for a lock, as of a backup."""
    with closing(sqlite3.connect(fleet.database, timeout=2, isolation_level=None)) as con:
        con.execute("BEGIN")
        try:
            con.execute("SELECT count(*) FROM sqlite_master").fetchall()
        except sqlite3.OperationalError:
            raise Missed from None
        fleet.sleep(random.uniform(1.1, 1.9))


def skew(fleet: Fleet, random: Random) -> str:
    """The clock of a process is wrong by up to two leases."""
    name = random.choice(fleet.members)
    skew_ms = fleet.slots[name].skew_ms = round(fleet.lease_s * random.uniform(-2000, 2000))
    fleet.sleep(random.uniform(1, 2))
    fleet.slots[name].skew_ms = 0
    return f"the clock of {name} is off by {skew_ms:+} ms"


def slow_service(fleet: Fleet, random: Random) -> None:
    """The receiver of the jobs, or the feed of events, takes up to one and a half leases to answer."""
    fleet.shared.delay_s = fleet.lease_s * random.uniform(0.2, 1.5)
    fleet.sleep(random.uniform(0.2, 1))
    fleet.shared.delay_s = 0


def service_down(fleet: Fleet, random: Random) -> None:
    """The receiver of the jobs, or the feed of events, closes each connection."""
    fleet.shared.is_down = True
    fleet.sleep(random.uniform(0.2, 1))
    fleet.shared.is_down = False


FAULTS: dict[str, Fault] = {
    each.__name__: each
    for each in (kill, kill_at_hook, kill_in_recovery, pause, slow_reader, skew, slow_service, service_down)
}


def schedule(name: str, seed: int) -> Iterator[tuple[float, Random]]:
    """Yield the second at which each turn of a fault is due, and its generator. Neither depends on what happens."""
    gaps = Random(f"{seed} {name}")
    due_s = gaps.uniform(0.2, MEAN_GAP_S)
    for turn in count():
        yield due_s, Random(f"{seed} {name} {turn}")
        due_s += MEAN_GAP_S * gaps.uniform(0.5, 1.5)


def inject(fleet: Fleet, name: str, fault: Fault, seed: int) -> None:
    """Repeat a fault until the faults end."""
    for due_s, random in schedule(name, seed):
        if fleet.faults_end.wait(due_s - fleet.history.elapsed_ms() / 1000):
            return
        since_ms = fleet.history.elapsed_ms()
        with suppress(Missed, psutil.NoSuchProcess):
            done = fault(fleet, random)
            since_ms, detail = done if isinstance(done, Strike) else (since_ms, done)
            fleet.history.log("fault", name=name, since=since_ms, detail=detail)
