"""Writes reports to the results directory, which may be one of the user's own. No file of the user's is replaced."""

import os
import re
from collections.abc import Callable
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.findings.paths import relative_path

HEAD_OF_PAGE = re.compile(
    r"<!doctype html>\s*<html lang=\"en\">\s*(<head>\s*)?(<meta [^>]*>\s*)+"
    r"<title>Fencepost: (?P<verdict>passed|failed|valid|invalid|unknown)</title>"
)
_NOT_UPLOADABLE = re.compile(r'[":<>|*?\r\n\\\ud800-\udfff]')
"""What Windows forbids in a name, and the bytes that are not UTF-8. ``upload-artifact`` refuses or garbles them."""


def create_results_directory(directory: Path) -> None:
    """Create the directory if it is missing, and let Git ignore it. One that exists may have files to be committed."""
    if not directory.is_dir():
        directory.mkdir(parents=True, exist_ok=True)
        (directory / ".gitignore").write_text("*\n")


def uploadable_name(name: str) -> str:
    """Return a name for the results directory, with ``_`` for each character that an artifact of CI cannot have."""
    return _NOT_UPLOADABLE.sub("_", name)


def require_replaceable(path: Path, is_report: Callable[[str], object], option: str) -> None:
    """Raise ``ConfigError`` unless a path is free or has an earlier report. ``option`` chooses the directory.

    A report is known by its content, since it need not have a mark. A full disk leaves an empty file.
    """
    if os.path.lexists(path) and not file_holds(path, lambda text: not text or is_report(text)):
        advice = f"move that file, or give another directory with {option}"
        raise ConfigError(f"{relative_path(path)} is not a report of Fencepost; {advice}")


def file_holds(path: Path, is_expected: Callable[[str], object]) -> bool:
    """Return whether there is a readable file of such a text at this path."""
    try:
        return path.is_file() and bool(is_expected(path.read_text(encoding="utf-8-sig")))
    except OSError, UnicodeDecodeError:
        return False


def is_page(text: str) -> bool:
    """Return whether any release has rendered this text as a report in HTML."""
    return bool(HEAD_OF_PAGE.match(text))


def is_green(path: Path, head: re.Pattern[str]) -> bool:
    """Return whether a file begins like a report, and says that its run has passed."""
    return file_holds(path, lambda text: (found := head.match(text)) and found["verdict"] in ("passed", "valid"))
