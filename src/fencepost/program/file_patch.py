"""The reproducer tool that lets a process pause before a file operation."""

import contextlib
import os
import tempfile
from collections.abc import Callable
from typing import Any

from fencepost.drivers.files.calls import FileCall
from fencepost.drivers.files.patch import intercept_files


def file_operations(reach: Callable[[str], None]) -> contextlib.AbstractContextManager[None]:
    """For ``in_turns``, watch the files in the working directory and in the temporary directory."""

    def hook(call: FileCall) -> Any:
        reach(call.verb.value)
        return call.run()

    return intercept_files(hook, (os.getcwd(), tempfile.gettempdir()))
