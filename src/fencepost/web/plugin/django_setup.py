"""Tells a Django project whose tests have only run through ``manage.py test`` how to examine them."""

import fnmatch
import os
import re
import sys
from pathlib import Path

import pytest

from fencepost.base.text import listed
from fencepost.findings.paths import relative_path

RUNNER = "fencepost.django.Runner"
SETTINGS_VARIABLE = "DJANGO_SETTINGS_MODULE"

_DEFAULT_SETTINGS = re.compile(rf"""{SETTINGS_VARIABLE}["'],\s*["']([\w.]+)""")


def django_setup_advice(config: pytest.Config) -> str:
    """Return the advice, or nothing if pytest is set up for Django."""
    scripts = [directory / "manage.py" for directory in (config.invocation_params.dir, config.rootpath)]
    script = next(filter(os.path.isfile, scripts), None)
    if script is None:
        return ""
    advice = f"for a Django project, run python {relative_path(script)} test --testrunner {RUNNER}"
    if not config.pluginmanager.has_plugin("django"):
        return advice
    if lines := _missing_options(config, script):
        file = config.inipath.name if config.inipath else "the section [pytest] of a new pytest.ini"
        return f"{advice}, or set {listed([f'`{line}`' for line in lines])} in {file}"
    return ""


def _missing_options(config: pytest.Config, script: Path) -> list[str]:
    lines = []
    if not _has_settings():
        lines.append(f"{SETTINGS_VARIABLE} = {_settings_module(script)}")
    patterns = config.getini("python_files")
    is_collected = any(fnmatch.fnmatch("tests.py", pattern) for pattern in patterns)
    if not is_collected and any(script.parent.glob("*/tests.py")):
        lines.append("python_files = tests.py test_*.py")
    return lines


def _has_settings() -> bool:
    """Return whether Django's settings are configured. pytest-django copies its options to the environment."""
    conf = sys.modules.get("django.conf")
    return SETTINGS_VARIABLE in os.environ or (conf is not None and conf.settings.configured)


def _settings_module(script: Path) -> str:
    match = _DEFAULT_SETTINGS.search(_read(script))
    return match[1] if match else "PROJECT.settings"


def _read(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""
