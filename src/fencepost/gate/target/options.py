"""The options of a check file: the upper-case names that Fencepost reads from it."""

import inspect
import math
import os
import shlex
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from enum import StrEnum
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn

from fencepost.base.declarations import DeclaredEffect
from fencepost.base.errors import ConfigError
from fencepost.base.notices import Topic, post
from fencepost.gate.target.source import Source
from fencepost.gate.target.syntax import location_of
from fencepost.program.effects import effect_function
from fencepost.storage.registry import storages_named

COMMON_OPTIONS = ("EFFECTS", "STORAGE")
PROMISES = ("FORKS", "POWER_CUT", "THREADS", "VERSIONS")
OPTIONS_WITH_A_MODEL = (*COMMON_OPTIONS, *PROMISES, "ALONE", "MODEL", "SHARED", "UNCHECKED")
OPTIONS_WITHOUT_A_MODEL = (*OPTIONS_WITH_A_MODEL, "WAIT")
WORKER_OPTIONS = (*COMMON_OPTIONS, "LEASE_S", "PROMISE", "STOP", "WORKER")
TYPO_SIMILARITY = 0.85  # "POWERCUT" is taken for a typo of an option, but "THREAD_COUNT" is not


class PowerCut(StrEnum):
    """What a target guarantees after a power loss."""

    NOTHING = "nothing"
    ATOMIC = "atomic"
    """Each call takes effect completely or not at all, and one that has reached the disk stays there."""
    DURABLE = "durable"
    """In addition, no call that returned before the power loss is lost."""


@dataclass(frozen=True, kw_only=True)
class Options:
    """The validated options of a check file whose functions Fencepost calls."""

    single_client: bool = False
    """``ALONE``: only one process may use the storage at a time.

    All clients then share one handle, and the techniques ``interleave`` and ``crowd`` are skipped.
    """
    threads: bool = False
    """``THREADS``: several threads may use one handle."""
    forks: bool = False
    """``FORKS``: a forked process may use a handle that its parent opened."""
    shared: bool = True
    """``SHARED``: several tasks may use one handle, if the operations are coroutines."""
    power_cut: PowerCut = PowerCut.ATOMIC
    versions: Sequence[str] = ()
    """``VERSIONS``: directories with versions of the code under test. An empty name means the installed version."""
    wait_s: float | None = None
    """``WAIT``: for a file without a model, how much time may pass between two calls."""
    unchecked: Sequence[str] = ()
    """``UNCHECKED``: the gaps that the file declares, such as patterns for the tables that nothing needs to read."""
    promises: frozenset[str] = frozenset()
    """The options with which the file asks for the technique of the same name, such as ``THREADS``."""


@dataclass(frozen=True)
class OptionReader:
    """Reads options from an imported check file. Each method raises ``ConfigError`` for an invalid value."""

    module: ModuleType

    def options(self, *, is_inferred: bool) -> Options:
        """Return the options of a file whose functions Fencepost calls."""
        return Options(
            single_client=self.flag("ALONE"),
            threads=self.flag("THREADS"),
            forks=self.flag("FORKS"),
            shared=self.flag("SHARED", default=True),
            power_cut=self._power_cut(),
            versions=self._versions(),
            wait_s=self.seconds("WAIT") if is_inferred else None,
            unchecked=self._unchecked(),
            promises=frozenset(
                name for name in PROMISES if (value := getattr(self.module, name, None)) and value != PowerCut.NOTHING
            ),
        )

    def flag(self, name: str, *, default: bool = False) -> bool:
        value = getattr(self.module, name, default)
        if type(value) not in (bool, int) or value not in (True, False):
            self.reject(name, "True or False")
        return bool(value)

    def seconds(self, name: str, default: float | None = None) -> float | None:
        value = getattr(self.module, name, default)
        if value is not None and (type(value) not in (int, float) or not 0 <= value < math.inf):
            self.reject(name, "a non-negative number of seconds")
        return value

    def effects(self) -> Collection[Any]:
        """Return the functions to stub: a collection, or a dict that also gives the result of each."""
        value = getattr(self.module, "EFFECTS", ())
        if not isinstance(value, list | tuple | set | dict) or not all(map(_can_be_stubbed, value)):
            self.reject("EFFECTS", "a list of Python functions (not generators), or a dict from each to its result")
        functions = [effect_function(effect) for effect in value]
        for effect in value:
            compensation = effect.compensation if isinstance(effect, DeclaredEffect) else None
            if compensation is not None and effect_function(compensation) not in functions:
                name = getattr(compensation, "__name__", repr(compensation))
                location = location_of(self.module, "EFFECTS")
                raise ConfigError(f"{location}: {name} compensates an effect, but would really run; add it to EFFECTS")
        return value

    def check_storage(self, source: Source) -> None:
        """Reject a ``STORAGE`` whose value differs from the one that was read from the source before the import."""
        location = location_of(self.module, "STORAGE")
        named = storages_named(getattr(self.module, "STORAGE", None), location, allows_both=source.is_worker)
        if named and named != source.storages:
            raise ConfigError(f"{location}: STORAGE must be a string literal, because it is read before the import")

    def reject(self, name: str, expected: str) -> NoReturn:
        """Raise the error for an option whose value is not as ``expected``."""
        value = getattr(self.module, name, None)
        raise ConfigError(f"{location_of(self.module, name)}: {name} must be {expected}, not {value!r}")

    def _power_cut(self) -> PowerCut:
        value = getattr(self.module, "POWER_CUT", PowerCut.ATOMIC)
        if value not in list(PowerCut):
            self.reject("POWER_CUT", "'nothing', 'atomic' or 'durable'")
        return PowerCut(value)

    def _unchecked(self) -> list[str]:
        value = getattr(self.module, "UNCHECKED", ())
        if not isinstance(value, list | tuple | set) or not all(isinstance(item, str) for item in value):
            self.reject("UNCHECKED", "a list of the names of tables, keys or files")
        return list(value)

    def _versions(self) -> list[str]:
        value = getattr(self.module, "VERSIONS", ())
        is_list = isinstance(value, list | tuple) and all(isinstance(item, str | os.PathLike) for item in value)
        if not is_list or len(value) == 1:
            self.reject("VERSIONS", "a list of at least two directories ('' for the installed version)")
        for version in value:
            directory = Path(self.module.__file__ or "").parent / version
            if not directory.is_dir():
                raise ConfigError(
                    f"{location_of(self.module, 'VERSIONS')}: the directory {os.fspath(version)!r} in VERSIONS does not"
                    f" exist; create it with: pip install --target {shlex.quote(str(directory))} PACKAGE==VERSION"
                )
        return [os.fspath(version) for version in value]


def _can_be_stubbed(effect: object) -> bool:
    function = effect_function(effect)
    is_generator = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
    return inspect.isfunction(function) and not is_generator


def report_ignored_options(source: Source, supported: Collection[str]) -> None:
    """Post a gap for each constant that looks like an option, but is read by neither the file nor Fencepost."""
    for name, line in source.unread_constants.items():
        if name in supported:
            continue
        location = f"{source.path.name}:{line}"
        if name in OPTIONS_WITHOUT_A_MODEL or name in WORKER_OPTIONS:
            post(Topic.GAP, f"{location}: {name} is ignored, since it applies only to {_scope_of(name)}; remove it")
        elif similar := get_close_matches(name, supported, n=1, cutoff=TYPO_SIMILARITY):
            post(Topic.GAP, f"{location}: unknown option {name} is ignored; did you mean {similar[0]}?")


def _scope_of(option: str) -> str:
    """Describe the check files that support an option."""
    if option in WORKER_OPTIONS:
        return "check files that define a worker and no open()"
    if option in OPTIONS_WITH_A_MODEL:
        return "check files that define open()"
    return "check files that define open() and no MODEL"
