"""Run a database server as a child process: find a free port, start it, wait until it is ready, and stop it."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.host.orphans import Leash
from fencepost.storage.resources import Resources

LOOPBACK = "127.0.0.1"
PORT_ATTEMPTS = 5
START_TIMEOUT_S = 30
RETRY_INTERVAL_S = 0.005
LOG_TAIL_LINES = 5  # enough for the error with which a server exited


class PortInUse(ConfigError):
    """A server exited because another process took its port."""


class ServerProcess:
    """A running server, which logs to ``directory``.

    The server gets ``stop_signal`` when the resources are closed, and also if Fencepost is killed. On Linux, it already
    gets that signal when the thread that started it ends. So start a server only from a thread that outlives it.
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
        self._leash = Leash(stop_signal)
        with self._log.open("w") as log:
            self._process = subprocess.Popen(  # noqa: S603 - our own command
                command,
                stdout=log,
                stderr=log,
                start_new_session=True,  # keep Ctrl-C from the server, which is still needed for cleaning up
                preexec_fn=self._leash.in_child,  # noqa: PLW1509 - only the child itself can ask for this
                **subprocess_options(directory, environment, user_id),
            )
        self.pid = self._process.pid
        resources.callback(self.stop)
        for pid in (self.pid, *self._leash.attach(self.pid)):
            resources.keep_between_checks(pid)

    def stop(self) -> None:
        """Send ``stop_signal`` to the server if it is still running, and wait until it exits."""
        self._process.send_signal(self._stop_signal)
        self._leash.release()
        self._process.wait()

    def require_running(self) -> None:
        """Raise ``ConfigError`` with the end of the server's log if it has exited."""
        status = self._process.poll()
        if status is None:
            return
        self._leash.release()
        lines = self._log.read_text(errors="replace").splitlines()
        log_tail = " ".join(lines[-LOG_TAIL_LINES:])
        # There is no specific exit status for a port that is taken, so look for "Address already in use" in the log.
        error_class = PortInUse if "in use" in log_tail else ConfigError
        raise error_class(
            f"the temporary database server exited with status {status}: {log_tail or 'no output'}"
        ) from None


def subprocess_options(directory: Path, environment: Mapping[str, str], user_id: int | None) -> dict[str, Any]:
    """Return the arguments of ``Popen`` for a server or one of its tools. ``user_id`` is also the group id."""
    options: dict[str, Any] = {
        "cwd": directory,
        "env": {**os.environ, "LC_ALL": "C", **environment},  # the user's locale may not be installed
    }
    if user_id is not None:
        options.update(user=user_id, group=user_id, extra_groups=[])
    return options


def start_on_free_port[ResultT](start: Callable[[int], ResultT]) -> ResultT:
    """Call ``start(port)``. Retry with another port if some other process takes it before the server does."""
    for _ in range(PORT_ATTEMPTS - 1):
        with contextlib.suppress(PortInUse):
            return start(_free_port())
    return start(_free_port())


def _free_port() -> int:
    with socket.create_server((LOOPBACK, 0)) as listener:
        _, port = listener.getsockname()
        return int(port)


def connect_when_ready[ResultT](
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
                message = f"the database server did not accept a connection within {START_TIMEOUT_S} s: {error}"
                raise ConfigError(message) from None
            time.sleep(RETRY_INTERVAL_S)
