"""Reads ``[tool.fencepost]`` from the nearest pyproject.toml.

The keys are the options of ``fencepost gate`` without their leading dashes. The values become the defaults of argparse,
so the command line overrides them, and argparse converts and validates both alike.
"""

import argparse
import os
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches

from fencepost.base.errors import ConfigError
from fencepost.base.project import as_list, find_pyproject, read_settings

TYPO_SIMILARITY = 0.8  # stricter than the default of difflib, which suggests unrelated keys
LIST_KEYS = ("allow_host", "allow_path", "allow_program", "files", "known")
RETIRED_KEYS = ("block_network",)
"""Projects have stored these. They are ignored, since what they have asked for always holds."""
SHARED_KEYS = ("allow_host", "allow_path", "allow_program", "database")
"""These keys control what a file may reach, so other commands use them too. The rest apply only to ``gate``."""


@dataclass(frozen=True)
class ProjectConfig:
    """The contents of ``[tool.fencepost]``. All paths are relative to the current directory."""

    directory: str = "."
    """The directory that contains pyproject.toml."""
    files: list[str] = field(default_factory=list)
    """What to check if the command line names no file."""
    defaults: Mapping[str, object] = field(default_factory=dict)
    """The values of options, by their ``dest`` in argparse."""

    def shared(self) -> ProjectConfig:
        """Return the part that also applies to commands other than ``gate``."""
        return ProjectConfig(defaults={key: value for key, value in self.defaults.items() if key in SHARED_KEYS})


def load_config(gate_arguments: Mapping[str, argparse.Action]) -> ProjectConfig:
    """Read the configuration, given the arguments of ``gate`` by name. Raise ``ConfigError`` if it is not valid."""
    path = find_pyproject()
    if path is None:
        return ProjectConfig()
    actions = {_normalize(name): action for name, action in gate_arguments.items()}
    values: dict[str, object] = {}
    lists: dict[str, list[str]] = {}
    for key, value in read_settings(path).items():
        name = key.replace("-", "_")
        if name in RETIRED_KEYS:
            continue
        if name not in actions:
            raise ConfigError(f"{path}: unknown option {key!r} in [tool.fencepost]{_suggestion(name, actions)}")
        if problem := _find_problem(name, value, actions[name]):
            raise ConfigError(f"{path}: invalid value for {key!r} in [tool.fencepost]: {problem}")
        if name in LIST_KEYS:
            lists[name] = as_list(value)
        else:
            # argparse applies the ``type`` of an option to its default only if that is a string.
            values[actions[name].dest] = value if isinstance(value, bool) else str(value)

    project = path.parent
    files = [os.path.relpath(project / file) for file in lists.pop("files", [])]
    lists["known"] = [os.path.relpath(project / name) for name in lists.get("known", [])]
    lists["allow_path"] = [str(project / os.path.expanduser(name)) for name in lists.get("allow_path", [])]
    return ProjectConfig(str(project), files, {**values, **lists})


def _normalize(option: str) -> str:
    return option.lstrip("-").replace("-", "_")


def _suggestion(name: str, available: Collection[str]) -> str:
    """Return the end of the message about an unknown key."""
    keys = sorted(key.replace("_", "-") for key in available)
    if similar := get_close_matches(name, keys, n=1, cutoff=TYPO_SIMILARITY):
        return f"; did you mean {similar[0]!r}?"
    return f" (available: {', '.join(keys)})"


def _find_problem(name: str, value: object, action: argparse.Action) -> str | None:
    """Describe what is wrong with a value, or return None if it is valid."""
    is_flag = action.nargs == 0
    if is_flag:
        return None if isinstance(value, bool) else "expected true or false"
    if isinstance(value, bool):
        return "expected a string or a number, not a boolean"
    if isinstance(value, list | dict) and name not in LIST_KEYS:
        return "expected a single value, not an array or a table"
    if callable(action.type):  # argparse would report this too, but as a mistake on the command line
        try:
            action.type(str(value))
        except argparse.ArgumentTypeError as error:
            return str(error)
        except ValueError:
            return f"{value!r} is not a valid number for this option"
    return None
