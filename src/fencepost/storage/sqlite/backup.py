"""A copy of the seed beside an SQLite file. It outlasts a race only if that could not restore the file."""

import contextlib
import os
import shlex
import shutil
import sqlite3
import tempfile
from collections.abc import Callable
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.storage.sqlite.interceptor import connect_unwatched

SUFFIX = ".fencepost-backup"


class Backup:
    def __init__(self, database: str) -> None:
        self._database = database
        self._path = Path(database + SUFFIX)

    @property
    def advice(self) -> str:
        command = shlex.join(["sqlite3", self._database, f'.restore "{self._path}"'])
        return f"the rows from before the race are in {self._path}; get them back with `{command}`"

    def require_absent(self) -> None:
        if os.path.lexists(self._path):
            raise ConfigError(
                f"another race on {self._database} is still running, or has ended without restoring it: {self.advice}"
                " if you need them, and then delete the backup"
            )

    def create(self, fill: Callable[[sqlite3.Connection], None]) -> None:
        """The backup gets its name only when it is complete, so that nobody restores half of one."""
        try:
            with tempfile.TemporaryDirectory(prefix=".fencepost-", dir=self._path.parent) as directory:
                draft = Path(directory, "backup")
                with contextlib.closing(connect_unwatched(draft)) as connection:
                    fill(connection)
                shutil.copymode(self._database, draft)
                self.require_absent()
                draft.rename(self._path)
        except (OSError, sqlite3.DatabaseError) as error:
            raise ConfigError(f"cannot write the backup {self._path}: {error}; race on a copy elsewhere") from None

    def delete(self) -> None:
        self._path.unlink(missing_ok=True)
