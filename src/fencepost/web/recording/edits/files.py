"""Tells what an edit can mean in a file that is not an ordinary module."""

import tomllib
from collections.abc import Sequence
from itertools import zip_longest
from pathlib import PurePosixPath

from fencepost.findings.accepted import FILE_NAME as ACCEPTED_FILE

_INERT_FILES = (
    *("*.md", "*.rst", "LICENSE*", ".gitignore", ACCEPTED_FILE),
    *("*.css", "*.scss", "*.js", "*.jsx", "*.ts", "*.tsx", "*.vue", "*.ico", "*.jpg", "*.png", "*.svg"),
    *("*.mo", "*.po", "*.pot"),
    *("*.log", "*.pyc", ".coverage", ".coverage.*"),
)
"""Documentation, what only a browser reads, translations, and what a test run leaves behind."""
_TEMPLATE_FILES = ("*.html", "*.j2", "*.jinja", "*.jinja2")
_TEXT_FILES = ("*.css", "*.htm", "*.js", "*.md", "*.rst", "*.svg", "*.txt", "*.xml")
"""What is a template only in a directory of templates."""


def is_template(file: str) -> bool:
    is_in_directory = "templates" in PurePosixPath(file).parts and matches(file, _TEXT_FILES)
    return is_in_directory or matches(file, _TEMPLATE_FILES)


def is_inert(file: str) -> bool:
    return matches(file, _INERT_FILES) and not is_template(file)


def is_new_version_number(file: str, old: bytes, new: bytes) -> bool:
    """Return whether nothing has changed but the version of the project in ``pyproject.toml``."""
    if PurePosixPath(file).name != "pyproject.toml":
        return False
    try:
        versions = [tomllib.loads(each.decode()) for each in (old, new)]
    except ValueError:
        return False
    for version in versions:
        version.get("project", {}).pop("version", None)
    return versions[0] == versions[1]


def first_difference(old: bytes, new: bytes) -> int:
    """Return the number of the first line that differs."""
    lines = zip_longest(old.splitlines(), new.splitlines())
    return next((number for number, (before, after) in enumerate(lines, start=1) if before != after), 1)


def is_path_of(name: str, file: str) -> bool:
    """Return whether a loader may find a file under a name, as ``shop/templates/cart.html`` under ``cart.html``."""
    return f"/{file}".endswith(f"/{name.lstrip('./')}")


def matches(file: str, patterns: Sequence[str]) -> bool:
    return any(map(PurePosixPath(file).match, patterns))
