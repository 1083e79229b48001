"""Makes the opening of a data file a failpoint, for targets that keep files next to a database or instead of one."""

import functools
import os
from contextlib import AbstractContextManager
from typing import Any

from fencepost.base.patching.builtins import audit_hook
from fencepost.drivers.files.data_files import DATABASE_NAME, is_data_file
from fencepost.storage.files.trace import display_name
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, announce, is_listening

_is_data_file = functools.lru_cache(is_data_file)  # the same few files are opened in every trial


class FileOpenInterceptor(Interceptor):
    """Announces each data file that Python code opens. Files that a C library opens itself are not seen."""

    def installed(self) -> AbstractContextManager[None]:
        """Listen to Python's audit events within the context."""
        return audit_hook(_on_open, ["open"])


def _on_open(_event: str, arguments: tuple[Any, ...]) -> None:
    if not is_listening():
        return
    path = str(arguments[0])
    if _is_data_file(path, (os.getcwd(),)):  # a check runs in its scratch directory
        announce(Failpoint(FailpointKind.FILE_OPEN, f"opening {_stable_name(path)}"))


def _stable_name(path: str) -> str:
    """Name a file in the same way in each run, and in each round of a call that polls with temporary files."""
    _, database_name, rest = path.partition(DATABASE_NAME)
    return display_name(database_name + rest) if database_name else "another file"
