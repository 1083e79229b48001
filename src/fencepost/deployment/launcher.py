"""Starts the processes of a deployment, and kills them at the end."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

import psutil

from fencepost.base.host.process_trees import signal_process_tree
from fencepost.deployment.protocol import DEPLOYMENT_VARIABLE, PROCESS_INDEX_VARIABLE


class Launcher:
    """Starts the workers of a check file, and the producer that enqueues their jobs.

    ``directory`` receives the logs. It must hold a ``sitecustomize.py``, which every Python process of the deployment
    imports at startup. That module must import the check file as ``module``, and export ``run_worker`` and
    ``put_jobs``. ``command`` starts a worker; if it is empty, the function ``worker`` of the check file is called.
    For ``values``, see ``put_jobs``.
    """

    def __init__(
        self,
        directory: Path,
        module: str,
        command: Sequence[str],
        *,
        working_directory: Path | None = None,
        environment: Callable[[], dict[str, str]] = os.environ.copy,
        values: Mapping[str, Mapping[str, int]] | None = None,
    ) -> None:
        self.directory = directory
        self.processes: list[psutil.Popen] = []
        self._standby: list[psutil.Popen] = []
        self._module = module
        self._command = command
        self._working_directory = working_directory or directory
        self._environment = environment
        self._values = values or {}

    def start_worker(self) -> psutil.Popen:
        """Resume a worker on standby if there is one, or else start a new one."""
        if not self._standby:
            return self._spawn_worker()
        worker = self._standby.pop()
        signal_process_tree(signal.SIGCONT, worker)
        return worker

    def spawn_standby_worker(self) -> psutil.Popen:
        """Start a worker for ``start_worker`` to resume later. ``sitecustomize.py`` must make it stop itself."""
        worker = self._spawn_worker()
        self._standby.append(worker)
        return worker

    def spawn_producer(self, jobs: Sequence[str], *, is_first: bool = True) -> psutil.Popen:
        """Start a process that enqueues these jobs and exits. The first producer also sets up the storage."""
        values = {job: dict(self._values.get(job, {})) for job in jobs}
        return self._spawn(self._python_calling(f"put_jobs({self._module!r}, {values!r}, is_first={is_first})"))

    def log_path(self, process: psutil.Popen) -> Path:
        """Return the file that receives the output of this process."""
        return self._log_path(self.processes.index(process))

    def kill_all(self) -> None:
        """Kill every process that was started, with its descendants."""
        for process in reversed(self.processes):
            signal_process_tree(signal.SIGKILL, process)

    def _log_path(self, index: int) -> Path:
        return self.directory / f"log {index}"

    def _spawn_worker(self) -> psutil.Popen:
        return self._spawn(self._command or self._python_calling(f"run_worker({self._module!r})"))

    def _python_calling(self, call: str) -> list[str]:
        return [sys.executable, "-c", f"import sitecustomize; sitecustomize.{call}"]

    def _spawn(self, command: Sequence[str]) -> psutil.Popen:
        environment = self._environment()
        environment[DEPLOYMENT_VARIABLE] = str(self.directory)
        environment[PROCESS_INDEX_VARIABLE] = str(len(self.processes))
        environment["PYTHONUNBUFFERED"] = "1"  # otherwise a killed process would lose its buffered output
        prepend_path(environment, "PYTHONPATH", self.directory)
        with self._log_path(len(self.processes)).open("w") as log, sigint_not_ignored():
            process = psutil.Popen(
                command,
                cwd=self._working_directory,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # a process group of its own, which can be signaled as a whole
            )
            self.processes.append(process)
        return process


def prepend_path(environment: dict[str, str], variable: str, directory: Path) -> None:
    """Put a directory at the front of a search path such as ``PATH``."""
    environment[variable] = f"{directory}{os.pathsep}{environment.get(variable, '')}"


@contextlib.contextmanager
def sigint_not_ignored() -> Iterator[None]:
    """Handle SIGINT within the context. If it were ignored, a child would inherit that and not stop on SIGINT."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)
