"""Sets up a Python process of a worker that runs under Fencepost: the guard, the time warp, and the failpoints."""

import contextlib
import os
import signal
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from fencepost import guard
from fencepost.drivers.clock import import_time_machine
from fencepost.drivers.instruments import Instruments
from fencepost.guard.imports import when_imported
from fencepost.program.worker_drivers import (
    failpoints_in_asyncpg,
    failpoints_in_psycopg,
    failpoints_in_redis,
    failpoints_in_sqlite,
)
from fencepost.program.worker_protocol import Board
from fencepost.program.worker_startup import DriverFailpoints, abort_worker_on_error, hold_until_exit, join_deployment
from fencepost.workers.time_warp import TimeWarp
from fencepost.workers.warped_waits import follow_time_warp

DRIVERS: Mapping[str, DriverFailpoints] = {
    "asyncpg": failpoints_in_asyncpg,
    "psycopg": failpoints_in_psycopg,
    "redis": failpoints_in_redis,
    "sqlite": failpoints_in_sqlite,
}
"""By the names in ``Storage.drivers``."""

SITECUSTOMIZE = """\
from fencepost.program.worker_startup import put_jobs, run_worker
from fencepost.workers.bootstrap import BootstrapSettings, bootstrap

bootstrap({settings!r}, {directory!r}, standby={standby!r})
"""


@dataclass(frozen=True)
class BootstrapSettings:
    """What a worker process must know about its target. It is passed as its ``repr``, so all fields are literals."""

    check_file: str
    package: str | None
    import_path: tuple[str, ...]
    home: str
    drivers: tuple[str, ...]
    lazy_drivers: tuple[str, ...]
    """Drivers that may not be installed, and are patched only if the worker imports them."""
    storage_url: str
    """The only database server that the worker may connect to; empty if there is none."""
    owns_server: bool


def write_sitecustomize(directory: Path, settings: BootstrapSettings, *, standby: bool) -> None:
    """Make the Python processes that the deployment in this directory starts from now on call ``bootstrap``."""
    source = SITECUSTOMIZE.format(settings=settings, directory=str(directory), standby=standby)
    (directory / "sitecustomize.py").write_text(source)


def bootstrap(settings: BootstrapSettings, directory: str, *, standby: bool) -> None:
    """Prepare this process, and import the check file. With ``standby``, then stop until SIGCONT arrives."""
    with abort_worker_on_error():
        guard.install_in_worker(settings.storage_url, owns_server=settings.owns_server)
        import_time_machine()
        hold_until_exit(_sqlite_follows_clock())
        hold_until_exit(follow_time_warp(TimeWarp(Path(directory))))
        drivers = [DRIVERS[name] for name in settings.drivers]
        drivers.extend(_once_imported(name) for name in settings.lazy_drivers)
    join_deployment(settings.check_file, drivers, settings.import_path, settings.package)
    if standby:
        os.kill(os.getpid(), signal.SIGSTOP)
        os.chdir(settings.home)  # the directory has been replaced by an empty one in the meantime


@contextlib.contextmanager
def _sqlite_follows_clock() -> Iterator[None]:
    """Make "now" in SQLite's SQL the time of day of Python, which the deployment moves."""
    instruments = Instruments()
    with instruments.sqlite.installed(), instruments.watching(None, sql_follows_clock=True):
        yield


def _once_imported(driver: str) -> DriverFailpoints:
    """Return the failpoints of a driver in a form that does not import it."""

    def failpoints(board: Board) -> AbstractContextManager[object]:
        return when_imported(driver, lambda _module: DRIVERS[driver](board))

    return failpoints
