"""Tells what an edit can mean in a file that is not an ordinary module."""

import contextlib
import os
import re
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
_SOURCES_OF_EXTENSIONS = ("*.c", "*.pyx", "*.rs")
_SET_UP_FILES = (
    *("*requirements*.txt", "*requirements*.in", "requirements/*", "constraints*.txt", "environment.y*ml"),
    *("Pipfile*", "pdm.lock", "poetry.lock", "pylock*.toml", "uv.lock", ".python-version", *_SOURCES_OF_EXTENSIONS),
    *("pyproject.toml", "setup.cfg", "setup.py", "tox.ini", "tox.toml", "*pytest.ini", "*pytest.toml", "*.env"),
)
"""The dependencies, the sources of extensions and the configuration of the tests. They act before any test runs."""
_SET_UP_TABLES = {
    "project": ("dependencies", "optional-dependencies", "entry-points"),
    "tool": ("hatch", "pdm", "poetry", "pytest", "pytest_env", "tox", "uv"),
}
_TEMPLATE_FILES = ("*.html", "*.j2", "*.jinja", "*.jinja2")
_TEXT_FILES = ("*.css", "*.htm", "*.js", "*.md", "*.rst", "*.svg", "*.txt", "*.xml")
"""What is a template only in a directory of templates."""
_SCHEMA_DEFINITION = re.compile(
    r"""(?i: \b(CREATE|ALTER|DROP) (\s+\w+){0,3}? \s+ (TABLE|INDEX|VIEW|TRIGGER|FUNCTION|PROCEDURE|TYPE|DOMAIN|RULE)\b )
    | \b( Table | Column | mapped_column | Index | \w+Constraint | DDL | op\.\w+ ) \(""",
    re.VERBOSE,
)


def is_template(file: str) -> bool:
    is_in_directory = "templates" in PurePosixPath(file).parts and matches(file, _TEXT_FILES)
    return is_in_directory or matches(file, _TEMPLATE_FILES)


def is_inert(file: str) -> bool:
    return matches(file, _INERT_FILES) and not is_template(file)


def is_set_up(file: str) -> bool:
    return matches(file, _SET_UP_FILES)


def is_source_of_extension(file: str) -> bool:
    return matches(file, _SOURCES_OF_EXTENSIONS)


def may_define_schema(source: str) -> bool:
    """Return whether SQL or Python has something like ``ALTER TABLE``, ``Index(...)`` or ``op.drop_column(...)``."""
    return bool(_SCHEMA_DEFINITION.search(source))


def set_up_in(file: str, content: bytes) -> object:
    """Return the part of such a file that bears on the tests. The version and a linter's settings do not."""
    if matches(file, ["pyproject.toml"]):
        with contextlib.suppress(ValueError, AttributeError):
            tables = tomllib.loads(content.decode("utf-8-sig"))
            values = [tables.get(name, {}).get(key) for name, keys in _SET_UP_TABLES.items() for key in keys]
            return tables.get("dependency-groups"), values
    return content


def first_difference(old: bytes, new: bytes) -> int:
    """Return the number of the first line that differs."""
    lines = zip_longest(old.splitlines(), new.splitlines())
    return next((number for number, (before, after) in enumerate(lines, start=1) if before != after), 1)


def is_mentioned(file: str, source: bytes) -> bool:
    """Return whether a string in a module ends with the name, the suffix or the directory of a file.

    ``shop/sql/debit.sql`` may be found by ``glob("*.sql")``, or by ``listdir("sql")``.
    """
    path = PurePosixPath(file)
    names = filter(None, (path.suffix or path.name, path.parent.name, path.parent.name and f"{path.parent.name}/*"))
    return any(os.fsencode(name + quote) in source for name in names for quote in "'\"")


def is_path_of(name: str, file: str) -> bool:
    """Return whether a loader may find a file under a name, as ``shop/templates/cart.html`` under ``cart.html``."""
    return f"/{file}".endswith(f"/{name.lstrip('./')}")


def matches(file: str, patterns: Sequence[str]) -> bool:
    return any(map(PurePosixPath(file).match, patterns))
