"""A whole worker as the target of checks."""

import os
import sys
from importlib.util import decode_source
from pathlib import Path
from types import ModuleType
from typing import Any

from fencepost.gate.workers.bootstrap import BootstrapSettings
from fencepost.gate.workers.config import prefer_this_python, read_config
from fencepost.gate.workers.pending import Rows
from fencepost.storage.base import ServerStorage, Storage
from fencepost.storage.files.directory import restore_directory
from fencepost.storage.guard.rules import guard
from fencepost.storage.resources import Resources


class WorkerTarget:
    """The worker that a check file describes. It has no model: what is checked is how often each job completes.

    ``module`` is the check file, just imported under its bare name. ``home`` is the working directory of the workers,
    and identifies their data in ``storage``. The constructor raises ``ConfigError`` if an option is not valid.
    """

    def __init__(self, module: ModuleType, home: Path, storage: Storage[Any], resources: Resources) -> None:
        self.path = Path(module.__file__ or "")
        self.name = self.path.stem
        self.source = decode_source(self.path.read_bytes())  # read now, since the file may change during the run
        self.config = read_config(module)
        self.home = home
        self.storage = storage
        self.resources = resources
        self.bootstrap_settings = BootstrapSettings(
            check_file=str(self.path),
            package=module.__package__,
            import_path=tuple(str(entry) for entry in sys.path),
            working_directory=str(home),
            drivers=tuple(storage.drivers),
            storage_url=guard.storage.text if self.has_server and guard.storage else "",
            owns_server=isinstance(storage, ServerStorage) and storage.is_ours,
        )

    @property
    def has_server(self) -> bool:
        """Whether the jobs are kept in a server, and not in local files."""
        return self.storage.kind is not None

    def reset_storage(self) -> None:
        """Empty the storage, and the working directory even if the storage is elsewhere."""
        restore_directory(self.home, {})
        self.storage.restore(self.home, None)

    def rows(self) -> Rows:
        """Return what is committed in the storage, without blocking the workers."""
        return self.storage.committed_rows(self.home)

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
