"""Reads ``[tool.fencepost]`` from the user's ``pyproject.toml``."""

import functools
import tomllib
from collections.abc import Mapping
from difflib import get_close_matches
from pathlib import Path

from fencepost.base.errors import ConfigError

PROJECT_FILE = "pyproject.toml"


def find_pyproject() -> Path | None:
    """Return the file in the current directory, or else the nearest one above."""
    current = Path.cwd()
    candidates = (directory / PROJECT_FILE for directory in (current, *current.parents))
    return next(filter(Path.is_file, candidates), None)


def read_settings(path: Path) -> Mapping[str, object]:
    """Return the table, which is empty if the file has none. Raise ``ConfigError`` if it cannot be read."""
    try:
        document = _parse(path.read_text(encoding="utf-8-sig"))  # some editors on Windows write a BOM
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}") from None
    except (tomllib.TOMLDecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ConfigError(f"{path}: invalid TOML: {error}") from None
    tools = document.get("tool", {})
    if not isinstance(tools, dict):
        raise ConfigError(f"{path}: tool must be a table; put the options below a [tool.fencepost] line")
    if "fencepost" not in tools:
        if misspelled := get_close_matches("fencepost", tools, n=1):
            raise ConfigError(f"{path}: unknown table [tool.{misspelled[0]}]; did you mean [tool.fencepost]?")
        return {}
    table = tools["fencepost"]
    if not isinstance(table, dict):
        raise ConfigError(f"{path}: tool.fencepost must be a table; put the options below a [tool.fencepost] line")
    return table


def as_list(value: object) -> list[str]:
    """Accept a list, a single value, or a table. Only the keys of a table count: its values are notes for people."""
    if isinstance(value, list | dict):
        return [str(item) for item in value]
    return [str(value)]


_parse = functools.lru_cache(maxsize=1)(tomllib.loads)  # each race asks, and parsing takes as long as several schedules
