"""What a server of our own needs: it ends with this process, and its time of day goes with Python's.

``system.clock`` sets Python's time, and libfaketime gives a server the time that stands in a file. For PostgreSQL it
stands still there, as Python's does. But PostgreSQL also measures with it how long somebody waits: for a lock, or in
``pg_sleep``. So it goes on during such a wait, and Python's with it. It also goes on while several processes are at
work: no two of them do something at the same instant.
"""

import contextlib
import ctypes
import importlib.util
import mmap
import os
import select
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import Any, TypeVar

import psutil

from fencepost.drivers.sql_time import Leading
from fencepost.errors import ConfigError
from fencepost.guard.addresses import ServerKind, ServerURL, parse_option
from fencepost.guard.rules import guard
from fencepost.storage.files import ours, scratch_directory, until_the_end

PR_SET_PDEATHSIG, START_S = 1, 30
LOOPBACK = "127.0.0.1"
PORT_ATTEMPTS = 5
LOG_LINES = 5
PROBE_TIME_S = 10**9  # in 2001: no real clock says so
LIBRARY = "vendor/libfaketime/src/libfaketime.so.1"
LINE_WIDTH = 30
INSTANT_NS = 1000  # the time between a statement and what comes before and after it: the smallest that PostgreSQL knows
Started = TypeVar("Started")


def given(kind: ServerKind) -> ServerURL | None:
    """The server that ``--database`` names, if it is of this kind. ConfigError if its URL is not valid."""
    text = os.environ.get("FENCEPOST_DATABASE", "")
    if not text:
        return None
    url = parse_option("--database", text, ServerKind.POSTGRES, ServerKind.REDIS)
    return url if url.kind is kind else None


def on_a_free_port(start: Callable[[int], Started]) -> Started:
    """Call ``start(port)``. Someone else may take the port before the server does, so a failure is retried."""
    for _ in range(PORT_ATTEMPTS - 1):
        try:
            return start(_free_port())
        except ConfigError as error:
            if "in use" not in str(error):
                raise
    return start(_free_port())


def _free_port() -> int:
    with guard.trusted(), socket.create_server((LOOPBACK, 0)) as free:
        return int(free.getsockname()[1])


def last_log_lines(process: subprocess.Popen[bytes], folder: Path) -> str:
    """Why a server has ended; empty while it runs."""
    if process.poll() is None:
        return ""
    lines = (folder / "log").read_text(errors="replace").splitlines()
    return " ".join(lines[-LOG_LINES:]) or f"it has ended with status {process.returncode}"


@cache
def _libfaketime() -> Path | None:
    """A copy of the library where a server can load it: the server may be another user."""
    found = importlib.util.find_spec("libfaketime")
    if not found or not found.origin:
        return None
    folder = until_the_end.enter_context(scratch_directory(executable=True))
    folder.chmod(0o755)
    return Path(shutil.copy(Path(found.origin).parent / LIBRARY, folder))


def connect_soon(connect: Callable[[], Any], *errors: type[Exception], why: Callable[[], str] = str) -> Any:
    """A connection, once the server answers. ConfigError if it does not, or once we know ``why`` it will not."""
    until = time.monotonic() + START_S
    while True:
        try:
            return connect()
        except errors as error:
            if why() or time.monotonic() > until:
                raise ConfigError(f"the server does not answer: {why() or error}") from None
            time.sleep(0.005)


class Asked(str):
    """The place before a server is asked this; ``early``: before it is prepared. A hook is another place."""

    __slots__ = ()
    early = True


class ServerClock:
    """``file`` has the server's time, if we can set it. ``owner`` runs the check; other processes are its copies."""

    file: Path | None = None
    owner = 0

    def begin(self, folder: Path) -> None:
        """Servers that are started from now on read the time in this folder, if there is a libfaketime."""
        if _libfaketime():
            folder.chmod(0o755)  # the server may be another user
            self.file = folder / "time"
            self.file.write_text(f"{'#':{LINE_WIDTH}}\n{'+0':{LINE_WIDTH}}\n")
            with self.file.open("r+b") as file:
                self._text = mmap.mmap(file.fileno(), 0)  # shared with every copy of this process

    def check(self, read_time: Callable[[], float]) -> None:
        """Find out whether the server follows the file: the loader silently ignores a library that it cannot load."""
        if self.file:
            self._write(f"{PROBE_TIME_S}.0")
            follows = abs(read_time() - PROBE_TIME_S) < 1
            self._write("+0")
            self.file = self.file if follows else None

    def is_loaded_by(self, pid: int) -> bool:
        """The same for a server that caches its time, and so cannot be asked."""
        regions = psutil.Process(pid).memory_maps(grouped=False)
        return any(region.path == str(_libfaketime()) and "x" in region.perms for region in regions)

    def start(self, command: Sequence[str | Path], folder: Path, by: int = signal.SIGKILL, **options: Any) -> Any:
        """Start a server whose clock this is. Ctrl-C is not for it; once this process is gone, it gets the signal."""
        options["preexec_fn"] = lambda: ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, by)
        options["env"] = os.environ | {"LC_ALL": "C"}  # the user's locale may not be installed
        if self.file:
            options["env"] |= {
                "LD_PRELOAD": str(_libfaketime()),
                "FAKETIME_TIMESTAMP_FILE": str(self.file),
                "FAKETIME_NO_CACHE": "1",
                "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                "FAKETIME_FMT": "%s",
                "TZ": "UTC",  # otherwise the C library looks for the time zone each time
            }
        with (folder / "log").open("w") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, cwd=folder, start_new_session=True, **options)  # noqa: S603
        ours.add(process.pid)
        return process

    def _write(self, text: str) -> None:
        """Libfaketime reads the first line without a ``#``. So the other one is written, and then a single letter: who
        reads meanwhile finds the old time or the new one.
        """
        line = text.ljust(LINE_WIDTH).encode()
        if self._text[:1] == b"#":
            self._text[1:LINE_WIDTH], self._text[:1] = line[1:], line[:1]
        else:
            self._text[LINE_WIDTH + 1 : -1], self._text[:1] = line, b"#"

    def stand_still(self) -> None:
        """At Python's time, to the microsecond. The half one that is added keeps libfaketime from rounding it down."""
        seconds, microseconds = divmod((_now_ns() + 500) // 1000, 10**6)
        self._write(f"{seconds}.{microseconds:06}5")

    def go_on(self, since_ns: int) -> None:
        """As if it had done so from Python's time on, since that moment."""
        self.shift((_now_ns() - since_ns) / 1e9)

    def shift(self, seconds: float) -> bool:
        """It goes on, so much ahead of the real time. Whether it can be set."""
        if self.file:
            self._write(f"{seconds:+.7f}")
        return bool(self.file)

    def ahead_ns(self) -> int:
        """How far it has gone on beyond Python's time; 0 if it stands still."""
        first, second = self._text[:].split(b"\n", 1)
        text = second if first[:1] == b"#" else first
        return max(0, Leading.clock.really_ns() + round(float(text) * 1e9) - _now_ns()) if text[:1] in b"+-" else 0

    def settle(self) -> None:
        """This process runs the check, and nobody else is at work any more."""
        self.owner = os.getpid()
        if self.file and Leading.clock:
            Leading.clock.wait(self.ahead_ns() / 1e9)
            self.stand_still()

    @contextlib.contextmanager
    def asked(self, line: Any, backend: int) -> Iterator[Callable[[], None]]:
        """Keeps both clocks together during a statement. Call what it yields while there is no answer."""
        if not (self.file and Leading.clock):  # if Python's time goes on as ever, the server's does, too
            yield lambda: None
            return
        (python := Leading.clock).wait(INSTANT_NS / 1e9)
        if os.getpid() == self.owner:
            self.stand_still()
        elif not self.ahead_ns():  # another copy may have let it go on
            self.go_on(Leading.clock.really_ns())
        began = Leading.clock.really_ns()
        try:
            yield lambda: self.go_on(began) if _waits(line, backend) else None
        finally:
            python.wait((self.ahead_ns() + INSTANT_NS) / 1e9)

    def going_on(self, answer: Generator[Any, Any, Any], line: Any, backend: int) -> Generator[Any, Any, Any]:
        """The same for what psycopg does; each time that nothing has come, it sends ``Ready.NONE``, which is 0."""
        ready = None
        with self.asked(line, backend) as look:
            try:
                while True:
                    ready = yield answer.send(ready)
                    if not ready:
                        look()
            except StopIteration as end:
                return end.value


def _now_ns() -> int:
    """What the server's time must be: that of Python, or what a system says that makes its storage older itself."""
    return time.time_ns() - round(Leading.behind_s * 1e9)


def _waits(line: Any, process: int) -> bool:
    """Whether the server waits for a lock or a timer: it sleeps, and has not answered yet."""
    try:
        sleeps = psutil.Process(process).status() == psutil.STATUS_SLEEPING
        return sleeps and not select.select([line], [], [], 0)[0]
    except (psutil.NoSuchProcess, ProcessLookupError):  # it may end while psutil reads
        return False


clock = ServerClock()
"""That of the servers that this process and its copies use."""
