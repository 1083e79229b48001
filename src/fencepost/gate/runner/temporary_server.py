"""``fencepost.temporary_server``, with which a reproducer gets a server whose clock it can set."""

import atexit
import os

from fencepost.gate.target.environment import STORAGE_DIRECTORY
from fencepost.program.skipped_time import SERVER_CLOCK_VARIABLE
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.registry import storages_named
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory


def temporary_server(kind: str) -> str:
    """Start an empty ``"postgresql"`` or ``"redis"`` server that ends with this process, and return its URL.

    A reproducer uses it to skip its waits. Fencepost writes the call.
    """
    resources = Resources()
    atexit.register(_close, resources, owner=os.getpid())
    (storage_type,) = storages_named(kind, "temporary_server()", allows_both=False)
    storage = storage_type.create(Instruments(), resources, "")
    directory = resources.enter_context(scratch_directory()) / STORAGE_DIRECTORY
    directory.mkdir()
    storage.create_empty(directory)
    resources.callback(storage.remove, directory)
    if clock_file := storage.clock_file():
        os.environ[SERVER_CLOCK_VARIABLE] = str(clock_file)
    return storage.address(directory)


def _close(resources: Resources, owner: int) -> None:
    if os.getpid() == owner:  # a fork inherits the exit handler
        resources.close()
