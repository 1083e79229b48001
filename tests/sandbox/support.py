"""What the tests of the sandbox share. Each target is a file or a server that the test has made."""

import contextlib
import functools
import os
import select
import socket
import sqlite3
from collections.abc import Iterator
from pathlib import Path

from fencepost.sandbox import entry
from fencepost.sandbox.confinement import Confinement
from fencepost.sandbox.listeners import TABLE_BYTES, Listeners
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.runs import RunSandbox

NO_PROCESS = 2**22 + 1  # more than the largest pid of Linux


def sandbox_in_this_process(permit: Permit, root_pid: int = NO_PROCESS) -> RunSandbox:
    """Return a sandbox without the kernel's layer. By default, what this process has opened so far is not its own."""
    listeners = Listeners(root_pid, bytearray(TABLE_BYTES))
    return RunSandbox(permit, functools.partial(entry.refuse_breach, permit), root_pid, listeners, Confinement())


def create_real_files(directory: Path) -> Path:
    """Create a directory that stands for the user's data."""
    directory.mkdir()
    (directory / "notes").write_text("precious")
    for name, journal_mode in {"shop.db": "DELETE", "wal.db": "WAL"}.items():
        with contextlib.closing(sqlite3.connect(directory / name)) as database:
            database.executescript(f"PRAGMA journal_mode = {journal_mode}; CREATE TABLE item AS SELECT 7 AS price")
    return directory


def state_of(directory: Path) -> dict[Path, tuple[object, ...]]:
    """Return all about a tree that a write could change."""
    return {
        path: (path.stat().st_mode, path.stat().st_mtime_ns, path.is_file() and path.read_bytes())
        for path in [directory, *directory.rglob("*")]
    }


@contextlib.contextmanager
def silent_server(address: object, family: int = socket.AF_INET, kind: int = socket.SOCK_STREAM) -> Iterator[object]:
    """Yield the address of a server, and assert in the end that nothing has reached it."""
    with socket.socket(family, kind) as server:
        server.bind(os.fspath(address) if isinstance(address, Path) else address)
        if kind == socket.SOCK_STREAM:
            server.listen()
        yield server.getsockname()
        assert select.select([server], [], [], 0)[0] == []
