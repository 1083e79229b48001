"""Starts a module of Fencepost in a new interpreter, which has none of the mocks and patches of the tests."""

import contextlib
import os
import subprocess
import sys

from fencepost.base.host import IMPORT_ROOT
from fencepost.web.data.channel import Channel

GC_THRESHOLD = 5_000
"""The steps of an execution are many small objects. With the default, most collections would only look at those."""


def start_module(name: str, *, shared: tuple[int, ...] = ()) -> tuple[subprocess.Popen[bytes], Channel]:
    """Return the process, and a channel whose descriptor is its first argument. The ``shared`` descriptors follow."""
    ours, theirs = Channel.pair()
    # The path gets Fencepost even if it is not installed, but last: the rest of that directory must not hide anything.
    path = f"sys.path.append({str(IMPORT_ROOT)!r})"
    imports = f"gc.disable(); import {name}; gc.freeze(); gc.enable()"  # they create many objects, and no garbage
    code = f"import gc, sys; {path}; {imports}; gc.set_threshold({GC_THRESHOLD}); {name}.main()"
    descriptors = (theirs.fileno(), *shared)
    with contextlib.closing(theirs):
        process = subprocess.Popen(  # noqa: S603 - our own command
            [sys.executable, "-P", "-c", code, *map(str, descriptors)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            pass_fds=descriptors,
            env={name: value for name, value in os.environ.items() if not name.startswith(("COV_CORE_", "COVERAGE_"))},
            start_new_session=True,  # Ctrl-C goes to pytest, which then stops this process in an orderly way
        )
    return process, ours
