"""Starts a database server as a child process that never outlives Fencepost."""

import contextlib
import ctypes
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

from fencepost.errors import ConfigError
from fencepost.guard.rules import guard
from fencepost.storage.resources import Resources

ResultT = TypeVar("ResultT")

LOOPBACK = "127.0.0.1"
PR_SET_PDEATHSIG = 1  # see prctl(2)
PORT_ATTEMPTS = 5
START_TIMEOUT_S = 30
RETRY_INTERVAL_S = 0.005
LOG_TAIL_LINES = 5  # enough for the error that has ended a server


class PortInUse(ConfigError):
    """A server has exited because another process has taken its port."""


class ServerProcess:
    """A running server, which logs to ``directory``.

    It gets ``stop_signal`` when the resources are closed, or when this process ends in any other way.
    """

    def __init__(
        self,
        command: Sequence[str | Path],
        directory: Path,
        resources: Resources,
        *,
        stop_signal: signal.Signals,
        environment: Mapping[str, str],
        user_id: int | None = None,
    ) -> None:
        self._log = directory / "log"
        self._stop_signal = stop_signal
        with self._log.open("w") as log:
            self._process = subprocess.Popen(  # noqa: S603 - our own command
                command,
                stdout=log,
                stderr=log,
                start_new_session=True,  # Ctrl-C is not for the server: cleaning up still needs it
                preexec_fn=lambda: ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, stop_signal),  # noqa: PLW1509 - no other way
                **subprocess_options(directory, environment, user_id),
            )
        self.pid = self._process.pid
        resources.services.add(self.pid)
        resources.callback(self.stop)

    def stop(self) -> None:
        """End the server at once, if it is still running."""
        self._process.send_signal(self._stop_signal)
        self._process.wait()

    def require_running(self) -> None:
        """Raise ``ConfigError`` with the end of the server's log if it has exited."""
        status = self._process.poll()
        if status is None:
            return
        lines = self._log.read_text(errors="replace").splitlines()
        log_tail = " ".join(lines[-LOG_TAIL_LINES:])
        reason = log_tail or f"it has ended with status {status}"
        # Servers have no exit status for this. They log the C library's "Address already in use".
        error_class = PortInUse if "in use" in log_tail else ConfigError
        raise error_class(f"the server does not answer: {reason}") from None


def subprocess_options(directory: Path, environment: Mapping[str, str], user_id: int | None) -> dict[str, Any]:
    """Return the arguments of ``Popen`` for a server or one of its tools. ``user_id`` is also its group."""
    options: dict[str, Any] = {
        "cwd": directory,
        "env": {**os.environ, "LC_ALL": "C", **environment},  # the user's locale may not be installed
    }
    if user_id is not None:
        options.update(user=user_id, group=user_id, extra_groups=[])
    return options


def start_on_free_port(start: Callable[[int], ResultT]) -> ResultT:
    """Call ``start(port)``. Retry with another port if some other process takes it before the server does."""
    for _ in range(PORT_ATTEMPTS - 1):
        with contextlib.suppress(PortInUse):
            return start(_free_port())
    return start(_free_port())


def _free_port() -> int:
    with guard.trusted(), socket.create_server((LOOPBACK, 0)) as listener:
        _, port = listener.getsockname()
        return int(port)


def connect_when_ready(
    connect: Callable[[], ResultT], retry_on: tuple[type[Exception], ...], process: ServerProcess | None = None
) -> ResultT:
    """Call ``connect`` until it succeeds. Raise ``ConfigError`` after a timeout, or once ``process`` has exited."""
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            return connect()
        except retry_on as error:
            if process is not None:
                process.require_running()
            if time.monotonic() > deadline:
                raise ConfigError(f"the server does not answer: {error}") from None
            time.sleep(RETRY_INTERVAL_S)
