"""Runs each measurement in a process of its own, and ends that process on Ctrl-C."""

import contextlib
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from benchmarks.errors import BenchmarkError

ROOT = Path(__file__).resolve().parents[1]
PROJECTS = ROOT / "benchmarks" / "projects"
CLEANUP_TIMEOUT_S = 10  # less than tox waits after Ctrl-C
OUTPUT_TAIL_LINES = 20


@dataclass(frozen=True)
class Finished:
    """A command that has exited."""

    seconds: float
    status: int
    output: str

    def require_status(self, expected: int, complaint: str) -> None:
        if self.status != expected:
            raise self.error(complaint)

    def error(self, complaint: str) -> BenchmarkError:
        """Return an error that shows the end of the output."""
        tail = [f"    {line}" for line in self.output.splitlines()[-OUTPUT_TAIL_LINES:]]
        return BenchmarkError("\n".join([f"{complaint} (exit status {self.status})", *tail]))


def run(command: Sequence[str | Path], directory: Path, environment: Mapping[str, str] | None = None) -> Finished:
    """Run a command, and time it from its start to its exit. ``environment`` holds additional variables."""
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        started = time.perf_counter()
        try:
            process = subprocess.Popen(  # noqa: S603 - our own command, or the user's
                command,
                cwd=directory,
                env={**os.environ, **(environment or {})},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,  # so that it gets Ctrl-C exactly once, even if only this process is signaled
            )
        except OSError as error:
            raise BenchmarkError(f"cannot run {command[0]} in {directory}: {error.strerror}") from None
        try:
            status = process.wait()
        except KeyboardInterrupt:
            _interrupt(process)
            raise
        seconds = time.perf_counter() - started
        output.seek(0)
        return Finished(seconds, status, output.read())


def call[ResultT](function: Callable[[], ResultT], launcher: Sequence[str] = ()) -> ResultT:
    """Call a function in a new interpreter, and return its result. ``launcher`` precedes the interpreter's command."""
    with temporary_directory() as directory:
        exchange = directory / "call.pickle"  # not the command line, since the arguments may include a password
        exchange.write_bytes(pickle.dumps(function))
        finished = run([*launcher, sys.executable, "-m", "benchmarks.child", exchange], ROOT)
        finished.require_status(0, "the measuring process failed")
        return cast("ResultT", pickle.loads(exchange.read_bytes()))  # noqa: S301 - written by our own child


@contextlib.contextmanager
def temporary_directory(parent: Path | None = None) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="benchmark-", dir=parent) as name:
        yield Path(name).resolve()


def _interrupt(process: subprocess.Popen[bytes]) -> None:
    """Pass Ctrl-C on to a command. Kill what is left of it after its cleanup, a timeout, or a second Ctrl-C."""
    try:
        _signal_group(process, signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(CLEANUP_TIMEOUT_S)
    finally:
        _signal_group(process, signal.SIGKILL)
        process.wait()


def _signal_group(process: subprocess.Popen[bytes], number: signal.Signals) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, number)
