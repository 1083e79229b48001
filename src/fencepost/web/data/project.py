"""The location of the project under test, and which files are its own."""

import functools
import glob
import os
import re
import sys
from pathlib import Path
from types import FrameType

from fencepost.base.call_sites import INSTALLED_PACKAGES, STANDARD_LIBRARY, is_under_test
from fencepost.findings.paths import installed_path, path_within

PROJECT_DIRECTORY = os.path.abspath(os.curdir)
"""Where pytest has started. It is read when the plugin is imported, since a test may change the working directory."""

_TEST_FILE = re.compile(r"(^|/)(tests?/|(conftest|tests|test_\w*|\w*_test)\.py$)")
_SET_UP_FILE = re.compile(r"(^|/)(\w*factories|fixtures|testing|test_?utils|test_?helpers)(/|\.py$)")
_MIGRATION_FILE = re.compile(r"(^|/)migrations(/|\.py$)")


@functools.cache
def is_library_file(path: str) -> bool:
    """Return whether a file is installed, and has no source in the project as under tox.

    That source may be in a directory such as ``src``, but not in a package: ``billing/stripe`` is not ``stripe``.
    """
    if INSTALLED_PACKAGES not in path:
        return False
    project = Path(PROJECT_DIRECTORY)
    name = _name_of(path)
    nested = glob.glob(f"*/{glob.escape(name)}", root_dir=project)
    directories = [project / Path(each).parts[0] for each in nested]
    has_source = (project / name).exists() or any(not (each / "__init__.py").exists() for each in directories)
    return not has_source


def is_project_module(name: str) -> bool:
    """Return whether an imported module is the project's own. A lazy module is not loaded for that."""
    path = getattr(sys.modules.get(name), "__dict__", {}).get("__file__")
    if not isinstance(path, str):
        return False
    is_standard = path.startswith(STANDARD_LIBRARY) and INSTALLED_PACKAGES not in path
    return not (is_standard or is_library_file(path))


def is_project_frame(frame: FrameType) -> bool:
    return is_under_test(frame) and not is_library_file(frame.f_code.co_filename)


@functools.cache
def is_test_file(path: str) -> bool:
    return bool(_TEST_FILE.search(_name_of(path)))


@functools.cache
def is_set_up_file(path: str) -> bool:
    """Return whether a file is named like one that only prepares a database, although it may be shipped."""
    return bool(_SET_UP_FILE.search(_name_of(path)))


@functools.cache
def is_migration_file(path: str) -> bool:
    return bool(_MIGRATION_FILE.search(_name_of(path)))


def _name_of(path: str) -> str:
    return installed_path(path) or path_within(path, PROJECT_DIRECTORY) or path
