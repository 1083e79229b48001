"""TRANSITIONAL: the one installed ``Instruments`` and the old names, until the new engine passes them explicitly."""

# ruff: noqa: F401
import atexit
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from fencepost.drivers.instruments import Instruments
from fencepost.drivers.pragmas import pinned_pragmas
from fencepost.storage.base import require_small
from fencepost.storage.files import FileStorage, Kept
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory
from fencepost.storage.sqlite_files import IntegrityChecker, fingerprint

instruments = Instruments()
forever = ExitStack()
forever.enter_context(instruments.installed())
resources = until_the_end = Resources()
atexit.register(resources.close)
ours = resources.services
fault = IntegrityChecker().find_error
_pinned = ExitStack()


def pin(pragmas: Mapping[str, str]) -> Mapping[str, str]:
    _pinned.close()
    return _pinned.enter_context(pinned_pragmas(instruments.sqlite, pragmas))


class _OldClock:
    really_ns = staticmethod(instruments.clock.real_ns)
    wait = staticmethod(instruments.clock.advance)


class _OldGlobals:
    @property
    def clock(self) -> Any:
        return _OldClock if instruments.clock.is_frozen else None

    @property
    def behind_s(self) -> float:
        return instruments.clock.storage_lag_s

    @property
    def patience_ms(self) -> int | None:
        return instruments.lock_timeout_ms


Leading = Watch = _OldGlobals()


class OldStorageNames:
    """A mixin that gives a new storage the names that the old engine calls."""

    def __getattr__(self, name: str) -> Any:
        renamed = {
            "path": "address",
            "save": "snapshot",
            "content": "logical_content",
            "rows": "committed_rows",
            "answers": "is_driver_return",
            "vary": "randomize",
            "wait_for_locks": "set_lock_timeout",
            "recover": "wait_until_available",
            "settle": "wait_until_idle",
            "together": "barrier",
            "shift": "shift_clock",
            "is_used": "has_sessions",
            "die": "crash",
        }
        of_dialect = {"name": "address", "tools": "tools", "busy": "busy_error", "prepared": "setup_lines"}
        if name in renamed:
            return getattr(self, renamed[name])
        if name in of_dialect:
            return getattr(self.dialect(), of_dialect[name])
        raise AttributeError(name)

    def load(self, folder: Any, image: Any, *, in_use: bool = False) -> None:
        self.restore(folder, image or None, in_use=in_use)


class Files(OldStorageNames, FileStorage):
    def __init__(self) -> None:
        super().__init__(instruments, resources)

    def save(self, folder: Any) -> Any:
        return {name: Kept(*entry) for name, entry in self.snapshot(folder).items()}
