"""``fencepost bench FILE...``: how long each operation takes, on a disk, with several files side by side."""

import argparse
import os
import random
import signal
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from dataclasses import replace
from functools import cache
from itertools import islice, takewhile
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from typing import Any

from fencepost import guard
from fencepost.cli.in_process import guarded
from fencepost.drivers.sqlite import pin
from fencepost.engine.instance import arguments_of, without_ticket
from fencepost.errors import ConfigError
from fencepost.model.base import Operation, Raised, Ticket, follow, one_by_one
from fencepost.model.explore import changing
from fencepost.model.lease_queue import LeaseQueue
from fencepost.target.functions import function_of
from fencepost.target.loader import Target, load_calls

TURN_S = 0.5
DURABLE = {"journal_mode": "DELETE", "synchronous": "EXTRA"}
CALLS = 30
JOB = {"put", "claim", "ack"}
Taken = dict[str, list[float]]
"""Microseconds of each call, by operation."""
load_once = cache(load_calls)


def run(options: argparse.Namespace, _more: list[str]) -> int:
    with guarded(options.policy):
        return _compare(options)


def _compare(options: argparse.Namespace) -> int:
    context, no_interrupt = get_context("spawn"), (signal.SIGINT, signal.SIG_IGN)
    pools = [ProcessPoolExecutor(1, context, signal.signal, no_interrupt) for _ in options.files]
    pinned = DURABLE if options.durable else {}
    taken: list[Taken] = [defaultdict(list) for _ in options.files]
    own: list[Mapping[str, str]] = [{} for _ in options.files]
    try:
        for turn in range(max(1, round(options.seconds / TURN_S))):
            for number, (file, pool) in enumerate(zip(options.files, pools, strict=True)):
                times, own[number] = pool.submit(measure, file, options.folder, turn, pinned).result()
                for name, more in times.items():
                    taken[number][name] += more
            if sys.stdout.isatty():
                print(f"\r{turn * TURN_S:.0f} of {options.seconds:g} s", end="\r", flush=True)
    except BrokenExecutor:
        raise ConfigError("a file ends its process") from None
    finally:
        for pool in pools:
            pool.shutdown(cancel_futures=True)
    print(*_table([file.stem for file in options.files], taken), sep="\n")
    for name in pinned:
        print(f"sets {name}".ljust(22) + "".join(f"{each.get(name, '-'):>20}" for each in own))
    return 0


def _table(names: list[str], taken: list[Taken]) -> Iterator[str]:
    """A row for each operation of the first file; behind each other time, how many times as long that is."""
    yield "microseconds, median".ljust(22) + "".join(f"{name:>20}" for name in names)
    rows = {operation: [operation] for operation in taken[0]}
    if taken[0].keys() >= JOB:
        rows["a whole job"] = sorted(JOB)
    for name, parts in rows.items():
        first, *others = (sum(median(it[part]) for part in parts) if it.keys() >= {*parts} else None for it in taken)
        cells = [f"{first:.0f}", *(f"{each:.0f} ({each / first:.2f})" if each and first else "-" for each in others)]
        yield f"{name:<12}{len(taken[0][parts[0]]):>6} x  " + "".join(f"{cell:>20}" for cell in cells)


def measure(file: Path, folder: str, seed: int, pinned: Mapping[str, str]) -> tuple[Taken, Mapping[str, str]]:
    """Random programs, each on a new storage, for ``TURN_S``; and what the library itself sets of ``pinned``."""
    chance, taken, until = random.Random(seed), defaultdict[str, list[float]](list), time.monotonic() + TURN_S
    try:
        guard.install()
        system = load_once(file)
        system.begin()
        own = pin(dict.fromkeys(pinned, "") if system.power_cut == "durable" else pinned)
        while time.monotonic() < until:
            with tempfile.TemporaryDirectory(prefix="fencepost-", dir=folder) as place:
                handle = function_of(system.subject, "open")(os.path.join(place, "queue.db"))
                _program(system, handle, chance, taken)
                system.subject.close(handle)
    except ConfigError:
        raise
    except Exception as error:  # noqa: BLE001 - an error of somebody's own class cannot be sent to another process
        raise ConfigError(f"{file}: {type(error).__name__}: {error}") from None
    return dict(taken), own


def _program(system: Target, handle: Any, chance: random.Random, taken: Taken) -> None:
    """Calls that change something, as long as there are any."""
    model = system.model.large
    if isinstance(model, LeaseQueue):  # so few jobs are soon done, and the first calls have statements to prepare
        model = replace(model, jobs=8, claims=CALLS)
    states, tickets = {model.empty}, dict[Ticket, object]()
    for call in takewhile(lambda call: call.function != "wait", islice(changing(model, chance.choice), CALLS)):
        arguments = arguments_of(call, tickets)
        function = function_of(system.subject, call.function)
        started = time.perf_counter()
        try:
            reply = function(handle, *arguments)
        except Exception as error:  # noqa: BLE001 - whatever it is, it is a reply
            reply = Raised(type(error).__name__)
        taken[call.function].append((time.perf_counter() - started) * 1e6)
        if not isinstance(reply, Raised):
            reply = without_ticket(system, call, reply, tickets)
        if not (states := follow(model, one_by_one([Operation(call, reply)]), states)):
            raise ConfigError(f"{system.name}: {call} returns {reply!r}; `fencepost gate` says more about that")
