"""A whole worker as the target of checks."""

import copy
import os
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace
from importlib.util import decode_source
from pathlib import Path
from types import ModuleType
from typing import Any, Self

from fencepost.base.errors import ConfigError
from fencepost.gate.workers.bootstrap import BootstrapSettings
from fencepost.gate.workers.config import prefer_this_python, read_config
from fencepost.gate.workers.facts import without_ids
from fencepost.gate.workers.offers import read_values
from fencepost.model.queues.values import Value
from fencepost.storage.base import ServerStorage, Storage
from fencepost.storage.files.directory import restore_directory
from fencepost.storage.guard.rules import guard
from fencepost.storage.redis.own_server import MISSING_PASSWORD
from fencepost.storage.redis.storage import Redis
from fencepost.storage.resources import Resources
from fencepost.storage.rows import Rows
from fencepost.storage.sqlite.files import COMPANION, is_database


class WorkerTarget:
    """The worker that a check file describes. It has no model: what is checked is how often each job completes.

    ``module`` is the check file, just imported under its bare name. ``home`` is the working directory of the workers,
    and identifies their data in the ``storages``. The constructor raises ``ConfigError`` if an option is not valid.
    """

    def __init__(self, module: ModuleType, home: Path, storages: Sequence[Storage[Any]], resources: Resources) -> None:
        self.path = Path(module.__file__ or "")
        self.name = self.path.stem
        self.source = decode_source(self.path.read_bytes())  # read now, since the file may change during the run
        self.config = read_config(module)
        self.values = read_values(module)
        self.home = home
        self._storages = storages
        self.servers = tuple(storage.kind for storage in storages if storage.kind)
        """The servers that keep the jobs; none if local files do."""
        self.resources = resources
        self.bootstrap_settings = BootstrapSettings(
            check_file=str(self.path),
            package=module.__package__,
            import_path=tuple(str(entry) for entry in sys.path),
            working_directory=str(home),
            drivers=tuple(driver for storage in storages for driver in storage.drivers),
            servers=tuple(
                (url.text, storage.is_ours)
                for storage in storages
                if isinstance(storage, ServerStorage) and (url := guard.storage_of(storage.kind))
            ),
        )

    def choosing(self, chosen: tuple[Value, ...]) -> Self:
        """Return the same worker, whose jobs get these offered values in place of the usual ones."""
        target = copy.copy(self)
        target.values = replace(self.values, chosen=chosen)
        return target

    def reset_storage(self) -> None:
        """Empty the storage, and the working directory even if the storage is elsewhere."""
        restore_directory(self.home, {})
        for storage in self._storages:
            storage.restore(self.home, None)

    def shift_clock(self, seconds: float) -> bool:
        """Set the clocks of all servers this far ahead of the real time. Return False if one cannot be set."""
        results = [storage.shift_clock(seconds) for storage in self._storages]  # set all, even if one fails
        return all(results)

    def rows(self) -> Rows:
        """Return what is committed in the storage, without blocking the workers."""
        return sum((storage.committed_rows(self.home) for storage in self._storages), Rows())

    def require_logins(self) -> None:
        """Raise ``ConfigError`` if a process has used Redis without its password. Only the server can tell."""
        if any(isinstance(storage, Redis) and storage.has_refused_client() for storage in self._storages):
            raise ConfigError(f"{self.path.name}: {MISSING_PASSWORD}")

    def files(self) -> set[Path]:
        """Return the files in the working directory."""
        return {Path(parent, name) for parent, _, names in os.walk(self.home) for name in names}

    def unread(self, files: Iterable[Path]) -> frozenset[str]:
        """Name those of the files whose content is not read, and whose writes have no failpoint. Ids become ``*``."""
        others = [path for path in files if self.servers or not is_database(COMPANION.sub("", str(path)))]
        return frozenset(without_ids(str(path.relative_to(self.home))) for path in others)

    def environment(self) -> dict[str, str]:
        """Return the environment for a new worker process. It inherits the variables that point to the storage."""
        environment = os.environ.copy()
        if self.config.command:
            prefer_this_python(environment)
        # Many containers turn off the bytecode cache, and each worker would then take seconds to start. So turn the
        # cache on, but keep it next to the working directory instead of among the user's files.
        if environment.pop("PYTHONDONTWRITEBYTECODE", ""):
            environment["PYTHONPYCACHEPREFIX"] = str(self.home.with_name("compiled"))
        return environment
