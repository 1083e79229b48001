"""Prepares a process for importing the code under test: the storage, the interceptors and the environment."""

import contextlib
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fencepost.drivers.instruments import Instruments
from fencepost.guard import environment as variables
from fencepost.guard.rules import guard
from fencepost.patching import patched
from fencepost.storage.base import Storage
from fencepost.storage.files import FileStorage
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory
from fencepost.target.source import Source

STORAGE_DIRECTORY = "storage"
"""The name of the directory, within a scratch directory, that belongs to the code under test."""


@dataclass(frozen=True)
class Environment:
    """What surrounds the code under test from its import on."""

    instruments: Instruments
    resources: Resources
    storage: Storage[Any]
    import_directory: Path
    """The directory of the storage that the import sees. Each check has one of its own."""

    def hide_other_servers(self) -> None:
        """Point ``DATABASE_URL`` and the like at our storage, and away from the user's own servers."""
        file_address = FileStorage(self.instruments, self.resources).address(self.import_directory)
        variables.add_secrets()
        variables.hide_other_servers(self.storage.kind, Path(file_address), guard.policy)


@contextlib.contextmanager
def prepared_environment(source: Source, database: str) -> Iterator[Environment]:
    """Start the storage that a check file needs, and install all interceptors, within the context.

    ``database`` is the URL given by ``--database``, or empty. The guard must be installed already.
    """
    instruments = Instruments()
    with contextlib.ExitStack() as stack:
        stack.enter_context(patched(sys, "path", [*sys.path, *source.import_path]))
        stack.enter_context(instruments.installed())
        resources = stack.enter_context(Resources())
        variables.add_secrets()
        storage = source.storage.create(instruments, resources, database)
        for interceptor in storage.interceptors():
            stack.enter_context(interceptor.installed())

        # Applications often read their settings, and even connect, while they are imported.
        directory = resources.enter_context(scratch_directory()) / STORAGE_DIRECTORY
        directory.mkdir()
        if storage.kind:
            storage.restore(directory, None)
            guard.import_storage = guard.storage
        environment = Environment(instruments, resources, storage, directory)
        environment.hide_other_servers()
        yield environment
