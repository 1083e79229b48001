"""``fencepost chaos FILE``: the techniques of `chaos/`, again and again with new seeds, on every core.

The work is cut into batches of a few seconds, each with a seed. A batch can be done by any machine: it brings the
text of the file along, and starts a process there that ends with it.
"""

import argparse
import contextlib
import importlib
import itertools
import os
import random
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, Executor, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.errors import ConfigError
from fencepost.guard.policy import Policy
from fencepost.host import usable_cpus
from fencepost.notices import Notice
from fencepost.report import files as report
from fencepost.report.log import Log
from fencepost.report.verdict import STATUS, UNJUDGED, Outcome, Settings, blind_spots, caveats, table, told, verdict
from fencepost.runner import Check, Context, Result, Runner
from fencepost.text import printable_lines

TECHNIQUES = ("crowd", "forks", "kill", "power_cut", "server", "syscalls")
REPORT_S, BATCH_S = 10, 10
RETRIES = 3
over = threading.Event()
"""Set at the end of a campaign: the batches in this process then end."""


@dataclass(frozen=True)
class Batch:
    """A few seconds of checks, for any machine. If ``path`` has another text there, a copy is judged."""

    path: str
    text: bytes
    techniques: tuple[str, ...]
    policy: Policy
    seed: int = 0
    seconds: float = 0


def do(batch: Batch) -> tuple[list[tuple[Check, Result]], list[Notice]]:
    """Run checks until the time is over or one fails."""
    until, chance = time.monotonic() + batch.seconds, random.Random(batch.seed)
    with tempfile.TemporaryDirectory(prefix="fencepost-") as folder:
        if not (file := Path(batch.path)).is_file() or file.read_bytes() != batch.text:
            (file := Path(folder, file.name)).write_bytes(batch.text)
        done: list[tuple[Check, Result]] = []
        notices: list[Notice] = []
        with Runner(file, context=Context(batch.policy, notices.append, shows_output=False, stopping=over)) as runner:
            wanted = [check for check in runner.checks if check.technique in batch.techniques]
            while not over.is_set() and not (done and (done[-1][1].failed or time.monotonic() > until)):
                check = replace(chance.choice(wanted), seed=batch.seed + len(done))
                done.append((check, runner.run(check)))
        return done, notices


@contextlib.contextmanager
def workers(cluster: str | None) -> Iterator[tuple[Executor, int]]:
    """Who does the batches, and how many at a time."""
    if not cluster:
        count = usable_cpus()
        pool = ThreadPoolExecutor(count)
        try:
            yield pool, count
        finally:
            over.set()
            pool.shutdown(cancel_futures=True)
        return
    try:
        client = importlib.import_module("distributed").Client(cluster, timeout=10)
    except ImportError:
        raise ConfigError("--cluster needs the package distributed") from None
    except (OSError, ValueError) as error:
        raise ConfigError(f"{cluster}: {error}") from None
    with client:
        if not (count := sum(client.ncores().values())):
            raise ConfigError(f"{cluster} has no workers")
        yield client.get_executor(pure=False, retries=RETRIES), count


def run(options: argparse.Namespace, _more: list[str]) -> int:
    log = Log(options.results)
    with Runner(options.file, context=Context(options.policy, log.add, shows_output=False)) as runner:
        names = {check.technique for check in runner.checks}
    here = sorted(name for name in names if runner.others or name in TECHNIQUES)  # or all of a worker
    if not (wanted := tuple(name for name in here if name in (options.technique or here))):
        raise ConfigError(f"--technique is one of {', '.join(here)}")
    Path(options.results).mkdir(parents=True, exist_ok=True)
    with workers(options.cluster) as (executor, count):
        return _campaign(options, wanted, executor, count, log)


def _campaign(
    options: argparse.Namespace, techniques: tuple[str, ...], executor: Executor, count: int, log: Log
) -> int:
    seed = random.randrange(10**6) if options.seed is None else options.seed
    until, said = time.monotonic() + 60 * options.minutes, time.monotonic()
    batch = Batch(os.path.abspath(options.file), options.file.read_bytes(), techniques, options.policy)
    arguments = tuple(options.policy.arguments)
    outcomes, pending = list[Outcome](), set[Future[Any]]()
    seeds = itertools.count(seed, 1000)
    print(f"for {options.minutes:g} minutes, from seed {seed} on, {count} at a time", flush=True)
    try:
        while pending or not outcomes or time.monotonic() < until:
            while len(pending) < count and ((left := until - time.monotonic()) > 0 or not (pending or outcomes)):
                pending.add(executor.submit(do, replace(batch, seed=next(seeds), seconds=min(BATCH_S, left))))
            done, pending = wait(pending, return_when=FIRST_COMPLETED)
            for results, notices in (future.result() for future in done):
                for notice in notices:
                    log.add(notice)
                for check, result in results:
                    test = f"{options.file}::{check.technique}[{check.part}]"
                    _add(outcomes, Outcome(test, check, result, arguments=arguments))
            _print(*log.new_lines())
            if time.monotonic() - said > REPORT_S:
                said = time.monotonic()
                print(f"{len(outcomes):,} checks, about {max(0, until - said):.0f} s left", flush=True)
        if reasons := blind_spots(outcomes):
            _add(
                outcomes,
                Outcome(f"{options.file}::{UNJUDGED}", Check(UNJUDGED, ""), Result("unknown", "; ".join(reasons))),
            )
    finally:
        word = verdict(outcomes, len(outcomes), strict=False)
        page = report.write(word, Settings(seed, os.path.abspath(options.results)), outcomes, log.warnings)
        rows = [row for row in table(outcomes) if row.technique != UNJUDGED]
        _print("", *map(str, rows), "", f"report   {page}", f"verdict: {word}{caveats(word, rows)}")
    return STATUS[word]


def _add(outcomes: list[Outcome], outcome: Outcome) -> None:
    """Keep it, and print it if it is the first failure of its check."""
    if outcome.result.failed and not any(each.test == outcome.test and each.result.failed for each in outcomes):
        _print("", *told(outcome))
    outcomes.append(outcome)


def _print(*lines: str) -> None:
    for line in printable_lines(lines):
        print(line, flush=True)
