"""Prepares a process for importing the code under test: the storage, the interceptors and the environment."""

import contextlib
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fencepost.base.patching.attributes import hold_until_exit, patched
from fencepost.gate.target.source import Source
from fencepost.storage.base import Storage
from fencepost.storage.files.storage import FileStorage
from fencepost.storage.guard import environment as variables
from fencepost.storage.guard.rules import guard
from fencepost.storage.interception.django_client import DjangoClientInterceptor
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory

STORAGE_DIRECTORY = "storage"
"""The name of the directory, within a scratch directory, that belongs to the code under test."""


@dataclass(frozen=True)
class Environment:
    """The storage and the instruments that are in place before the code under test is imported."""

    instruments: Instruments
    resources: Resources
    storages: Sequence[Storage[Any]]
    """Only a whole worker can have more than one."""
    import_directory: Path
    """The directory of the storage during the import. Each check later gets its own directory."""

    @property
    def storage(self) -> Storage[Any]:
        return self.storages[0]

    def hide_other_servers(self) -> None:
        """Point ``DATABASE_URL`` and the like at our storage, and away from the user's own servers."""
        file_address = FileStorage(self.instruments, self.resources).address(self.import_directory)
        variables.add_secrets()
        variables.hide_other_servers([storage.kind for storage in self.storages], Path(file_address), guard.policy)


@contextlib.contextmanager
def prepared_environment(source: Source, database: str) -> Iterator[Environment]:
    """Install all interceptors, and run the storage that a check file needs within the context.

    ``database`` is the URL given by ``--database``, or empty. The guard must be installed already.

    The interceptors stay until the process exits, because the threads and ``atexit`` handlers of the code under test
    outlive the context, and may still import modules or use a borrowed database.
    """
    patches = contextlib.ExitStack()
    hold_until_exit(patches)
    instruments = Instruments()
    patches.enter_context(patched(sys, "path", [*sys.path, *source.import_path]))
    patches.enter_context(instruments.installed())
    patches.enter_context(DjangoClientInterceptor().installed())
    with Resources() as resources:
        variables.add_secrets()
        storages = []
        for storage_type in source.storages:
            storages.append(storage_type.create(instruments, resources, database))
            for interceptor in storages[-1].interceptors():
                patches.enter_context(interceptor.installed())
        environment = Environment(instruments, resources, storages, _create_import_storage(storages, resources))
        environment.hide_other_servers()
        yield environment


def _create_import_storage(storages: Sequence[Storage[Any]], resources: Resources) -> Path:
    """Create an empty storage and return its directory. Applications often connect to it at import time."""
    directory = resources.enter_context(scratch_directory()) / STORAGE_DIRECTORY
    directory.mkdir()
    for storage in storages:
        if storage.kind:
            storage.restore(directory, None)
    guard.begin_import()
    return directory
