"""Has the process that started a run save Fencepost's own files outside of the sandbox, such as bytecode."""

import contextlib
import os
import pickle
from contextlib import AbstractContextManager
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.drivers.files.patch import ignoring_files
from fencepost.sandbox.audit import Sandbox, real_path

_COMPLETE = ".complete"


class Outbox:
    """A directory within that of a run, with an entry for each file to save."""

    def __init__(self, run_directory: str) -> None:
        self.directory = Path(run_directory, "outbox")

    def send(self, path: str, content: bytes) -> None:
        """Within the sandbox: have this file written."""
        with ignoring_files():
            entry = self.directory / os.urandom(8).hex()
            entry.write_bytes(pickle.dumps((path, bytes(content))))
            entry.rename(entry.with_suffix(_COMPLETE))

    def deliver(self) -> None:
        """Outside of the sandbox: write the files that were sent."""
        for entry in self.directory.glob(f"*{_COMPLETE}"):
            path, content = pickle.loads(entry.read_bytes())  # noqa: S301 - from our own processes
            entry.unlink()
            if path.endswith(".pyc"):  # as Python writes it: atomically, and only if it can
                SourceFileLoader("", "").set_data(path, content)
            else:
                Path(path).write_bytes(content)


def saving_bytecode(sandbox: Sandbox) -> AbstractContextManager[None]:
    """Keep ``__pycache__`` up to date within the context. Otherwise each process of a worker would compile anew."""
    outbox = Outbox(sandbox.permit.directory)
    set_data = SourceFileLoader.set_data

    def save(loader: SourceFileLoader, path: str, content: bytes, **options: Any) -> None:
        if sandbox.may_change(real_path(path)):
            set_data(loader, path, content, **options)
        else:
            with contextlib.suppress(OSError):  # as Python does; a reproducer has no outbox
                outbox.send(os.path.abspath(path), content)

    return patched(SourceFileLoader, "set_data", save)
