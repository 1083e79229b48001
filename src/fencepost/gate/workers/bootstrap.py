"""Prepares each Python process of a whole worker, before any of the worker's own code runs.

A *deployment* is the set of worker processes of one run, together with the object that controls them. Its directory is
on their ``PYTHONPATH``, so at startup Python imports the ``sitecustomize.py`` there, which calls ``bootstrap``.

``bootstrap`` installs the guard and the *time warp*, which skips the time in which all workers are idle. It then joins
the deployment: the drivers report failpoints, and follow the settings that the deployment keeps on a shared ``Board``.
"""

import contextlib
import os
import signal
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.patching.attributes import hold_until_exit
from fencepost.deployment.protocol import Board
from fencepost.gate.workers.callers import find_caller
from fencepost.gate.workers.records import record_this_process
from fencepost.gate.workers.time_warp import TimeWarp
from fencepost.gate.workers.warped_waits import follow_time_warp
from fencepost.postgres_proxy.routing import ProcessProxies
from fencepost.program.worker_drivers import failpoints_in_files, failpoints_in_redis, failpoints_in_sqlite
from fencepost.program.worker_proxy import WorkerObserver, close_after_exit_handlers, failpoints_in_postgres
from fencepost.program.worker_startup import DriverFailpoints, abort_worker_on_error, before_main, join_deployment
from fencepost.storage import guard
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.postgres.interceptor import guard_routes_through
from fencepost.storage.time.clock import import_time_machine

DRIVERS: Mapping[str, DriverFailpoints] = {
    "files": failpoints_in_files,
    "postgres": failpoints_in_postgres,
    "redis": failpoints_in_redis,
    "sqlite": failpoints_in_sqlite,
}
"""What a reproducer calls to add failpoints to each driver. The keys are the names in ``Storage.drivers``."""

SITECUSTOMIZE = """\
from fencepost.program.worker_startup import put_jobs, run_worker
from fencepost.gate.workers.bootstrap import BootstrapSettings, bootstrap

bootstrap({settings!r}, {directory!r}, standby={standby!r})
"""
"""The source of ``sitecustomize.py``. It exports ``put_jobs`` and ``run_worker`` for the commands of ``Launcher``."""


@dataclass(frozen=True)
class BootstrapSettings:
    """What a worker process must know about its target. It is passed as its ``repr``, so all fields are literals."""

    check_file: str
    package: str | None
    """The package against which the relative imports of the check file are resolved, if any."""
    import_path: tuple[str, ...]
    """The entries to add to ``sys.path``."""
    working_directory: str
    drivers: tuple[str, ...]
    """Keys of ``DRIVERS``."""
    servers: tuple[tuple[str, bool], ...]
    """The URL of each server that the worker may connect to, and whether Fencepost has started that server.

    If not, the worker may use only the database in the URL.
    """


def write_sitecustomize(directory: Path, settings: BootstrapSettings, *, standby: bool) -> None:
    """Write ``sitecustomize.py`` into the directory of a deployment. It applies to processes that start afterwards."""
    source = SITECUSTOMIZE.format(settings=settings, directory=str(directory), standby=standby)
    (directory / "sitecustomize.py").write_text(source)


def bootstrap(settings: BootstrapSettings, directory: str, *, standby: bool) -> None:
    """Prepare this process for the deployment in ``directory``, and import the check file.

    Some check files can be imported only while the storage is empty, so their workers must start before the jobs are
    enqueued. With ``standby``, the process therefore stops after the import, until the deployment sends SIGCONT.
    """
    with abort_worker_on_error():
        guard.install_permanently(settings.servers)
    before_main(_join, settings, directory, standby=standby)


def _join(settings: BootstrapSettings, directory: str, *, standby: bool) -> None:
    with abort_worker_on_error():
        import_time_machine()  # the fast way, so that the plain import in ``join_deployment`` finds it loaded
        instruments = Instruments()
        hold_until_exit(_sqlite_follows_clock(instruments))
        hold_until_exit(follow_time_warp(TimeWarp(Path(directory))))
        available = {**DRIVERS, "postgres": _failpoints_in_guarded_postgres}
        drivers = [available[name] for name in settings.drivers]
        has_joined = join_deployment(settings.check_file, drivers, settings.import_path, settings.package)
        if has_joined:
            record_this_process(Path(directory))
    # A subprocess of the check file's import does not join. It must not stop either, or the import would wait for it.
    if standby and has_joined:
        os.kill(os.getpid(), signal.SIGSTOP)
        # ``WorkerTarget.reset_storage`` has since deleted and recreated the working directory, so enter the new one.
        os.chdir(settings.working_directory)


def guard_reproducer(settings: BootstrapSettings) -> None:
    """Keep a process of a reproducer away from the user's servers, and let it import the user's modules."""
    with abort_worker_on_error():
        guard.install_permanently(settings.servers)
    sys.path.extend(settings.import_path)


@contextlib.contextmanager
def _sqlite_follows_clock(instruments: Instruments) -> Iterator[None]:
    """Make SQLite's date and time functions read Python's clock, which the deployment moves."""
    with instruments.sqlite.installed(), instruments.watching(lock_timeout_ms=None, sql_follows_clock=True):
        yield


@contextlib.contextmanager
def _failpoints_in_guarded_postgres(board: Board) -> Iterator[None]:
    """Like ``failpoints_in_postgres``, but let the guard route the connections, and record who sends each statement."""
    proxies = ProcessProxies(WorkerObserver(board, find_caller))
    close_after_exit_handlers(proxies)
    with guard_routes_through(proxies):
        yield
