"""Runs batches of random checks for ``fencepost chaos``, in threads or on a dask cluster."""

import contextlib
import importlib
import random
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host import usable_cpus
from fencepost.base.notices import Notice
from fencepost.gate.results import Check, Result
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.settings import RunSettings
from fencepost.sandbox.policy import Policy

CONNECT_TIMEOUT_S = 10
CONCURRENT_TECHNIQUES = ("crowd", "interleave", "together")
CLUSTER_RETRIES = 3  # a machine may die in the middle of a batch


@dataclass(frozen=True, kw_only=True)
class Batch:
    """A few seconds of checks, with everything that another machine needs to run them."""

    path: Path
    source: bytes
    """The contents of the file. A machine on which ``path`` is missing or differs checks a copy of these contents."""
    techniques: tuple[str, ...]
    policy: Policy
    seed: int
    """The seed for choosing the checks. The checks themselves get ``seed``, ``seed + 1``, and so on."""
    seconds: float
    database: str = field(repr=False)  # it may contain a password
    survey: str = field(default="", repr=False)
    """See ``RunSettings.survey``."""
    starts_concurrently: bool = False
    """Whether the checks with concurrent calls come first, until one of them has tried something."""


@dataclass
class BatchReport:
    """The results and notices of one batch."""

    results: list[tuple[Check, Result]] = field(default_factory=list)
    notices: list[Notice] = field(default_factory=list)


@dataclass(frozen=True)
class BatchPool:
    """Runs ``size`` batches at a time."""

    submit: Callable[[Batch], Future[BatchReport]]
    size: int


def run_batch(batch: Batch, stopping: threading.Event | None = None) -> BatchReport:
    """Run at least one check, and continue until the time is up, a check fails, or ``stopping`` is set."""
    deadline = time.monotonic() + batch.seconds
    rng = random.Random(batch.seed)
    report = BatchReport()
    context = RunnerContext(
        policy=batch.policy,
        on_notice=report.notices.append,
        capture_output=True,
        stopping=stopping or threading.Event(),
    )
    settings = RunSettings(database=batch.database, survey=batch.survey)
    with _local_file(batch) as path, Runner(path, settings, context) as runner:
        candidates = [check for check in runner.checks if check.technique in batch.techniques]
        first = [check for check in candidates if batch.starts_concurrently and is_concurrent(check)]
        while not context.stopping.is_set():
            check = replace(first.pop(0) if first else rng.choice(candidates), seed=batch.seed + len(report.results))
            result = runner.run(check)
            if result.stats.tried_anything:
                first.clear()
            report.results.append((check, result))
            if result.failed or time.monotonic() > deadline:
                break
    return report


def is_concurrent(check: Check) -> bool:
    return check.technique in CONCURRENT_TECHNIQUES


@contextlib.contextmanager
def local_pool() -> Iterator[BatchPool]:
    """Run one batch on each CPU. Threads suffice, since they only wait for runners. On exit, all batches stop."""
    size = usable_cpus()
    stopping = threading.Event()
    executor = ThreadPoolExecutor(size)
    try:
        yield BatchPool(lambda batch: executor.submit(run_batch, batch, stopping), size)
    finally:
        stopping.set()
        executor.shutdown(cancel_futures=True)


@contextlib.contextmanager
def cluster_pool(scheduler_url: str) -> Iterator[BatchPool]:
    """Run one batch on each core of a dask cluster."""
    try:
        distributed = importlib.import_module("distributed")  # an optional dependency
        client = distributed.Client(scheduler_url, timeout=CONNECT_TIMEOUT_S)
    except ImportError:
        raise ConfigError("--cluster requires the `distributed` package; install fencepost[cluster]") from None
    except (OSError, ValueError) as error:
        raise ConfigError(f"cannot connect to the dask scheduler at {scheduler_url}: {error}") from None
    with client:
        size = sum(client.ncores().values())
        if not size:
            raise ConfigError(f"the dask scheduler at {scheduler_url} has no workers; start one with `dask worker`")
        executor = client.get_executor(pure=False, retries=CLUSTER_RETRIES)  # dask would cache a pure function
        yield BatchPool(lambda batch: executor.submit(run_batch, batch), size)


@contextlib.contextmanager
def _local_file(batch: Batch) -> Iterator[Path]:
    """Yield a path to the source on this machine: if possible the original, which can import its neighbors."""
    if batch.path.is_file() and batch.path.read_bytes() == batch.source:
        yield batch.path
        return
    with tempfile.TemporaryDirectory(prefix="fencepost-") as directory:
        copy = Path(directory, batch.path.name)
        copy.write_bytes(batch.source)
        yield copy
