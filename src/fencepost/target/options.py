"""The options of a check file: the upper-case names that Fencepost reads from it."""

import inspect
import math
import os
from collections.abc import Collection
from dataclasses import dataclass
from difflib import get_close_matches
from enum import StrEnum
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn

from fencepost.errors import ConfigError
from fencepost.notices import Topic, post
from fencepost.target.source import Source, storage_named

COMMON = ("EFFECTS", "STORAGE")
WITH_A_MODEL = (*COMMON, "ALONE", "FORKS", "MODEL", "POWER_CUT", "SHARED", "THREADS", "VERSIONS")
WITHOUT_A_MODEL = (*WITH_A_MODEL, "WAIT")
OF_WORKERS = (*COMMON, "LEASE_S", "PROMISE", "STOP", "WORKER")
SIMILARITY = 0.85


class PowerCut(StrEnum):
    """What a system guarantees after a power loss."""

    NOTHING = "nothing"
    ATOMIC = "atomic"  # each call has happened completely, or not at all
    DURABLE = "durable"  # and each call that had returned has happened


@dataclass(frozen=True)
class Options:
    """Reads the options of an imported file. Each method raises ``ConfigError`` for a value that is not valid."""

    subject: ModuleType

    def flag(self, name: str, *, default: bool = False) -> bool:
        value = getattr(self.subject, name, default)
        if type(value) not in (bool, int) or value not in (True, False):
            self.refuse(name, "True or False")
        return bool(value)

    def power_cut(self) -> PowerCut:
        value = getattr(self.subject, "POWER_CUT", PowerCut.ATOMIC)
        if value not in list(PowerCut):
            self.refuse("POWER_CUT", "'nothing', 'atomic' or 'durable'")
        return PowerCut(value)

    def seconds(self, name: str, default: float | None = None) -> float | None:
        value = getattr(self.subject, name, default)
        if value is not None and (type(value) not in (int, float) or not 0 <= value < math.inf):
            self.refuse(name, "a number of seconds")
        return value

    def versions(self) -> list[str]:
        value = getattr(self.subject, "VERSIONS", ())
        is_list = isinstance(value, list | tuple) and all(isinstance(each, str | os.PathLike) for each in value)
        if not is_list or len(value) == 1:
            self.refuse("VERSIONS", "a list of at least two directories, where '' stands for what is installed")
        for version in value:
            if not (self._path.parent / version).is_dir():
                advice = f"pip install --target {version} makes one"
                raise ConfigError(f"{self._path.name}: VERSIONS: there is no folder {version}; {advice}")
        return [os.fspath(version) for version in value]

    def effects(self) -> Collection[Any]:
        value = getattr(self.subject, "EFFECTS", ())
        if not isinstance(value, list | tuple | set | dict) or not all(map(_can_be_stubbed, value)):
            self.refuse("EFFECTS", "a list of functions or methods written in Python, or a dict of them with results")
        return value

    def check_storage(self, source: Source) -> None:
        """A value that is no string is the user's own. A string must agree with what was read before the import."""
        value = getattr(self.subject, "STORAGE", None)
        if isinstance(value, str) and storage_named(value, self._path.name) is not source.storage:
            raise ConfigError(f"{self._path.name}: STORAGE must be a string literal, as it is read before the import")

    def refuse(self, name: str, expected: str) -> NoReturn:
        raise ConfigError(f"{self._path.name}: {name} must be {expected}, not {getattr(self.subject, name)!r}")

    @property
    def _path(self) -> Path:
        return Path(self.subject.__file__ or "")


def _can_be_stubbed(effect: object) -> bool:
    function = getattr(effect, "__func__", effect)
    is_generator = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
    return inspect.isfunction(function) and not is_generator


def warn_of_ignored_options(source: Source, used: Collection[str]) -> None:
    """Warn of a constant that looks like an option, but that neither the file nor Fencepost reads."""
    for name, line in source.unread_constants.items():
        where = f"{source.path.name}:{line}"
        if name in used:
            continue
        if name in (*WITHOUT_A_MODEL, *OF_WORKERS):
            post(Topic.WARNING, f"{where}: {name} has no effect in this kind of check file")
        elif similar := get_close_matches(name, used, n=1, cutoff=SIMILARITY):
            post(Topic.WARNING, f"{where}: {name} is not an option; did you mean {similar[0]}?")
