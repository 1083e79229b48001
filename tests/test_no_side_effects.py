"""Importing Fencepost patches nothing, and its patches end with their context."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.essential]

SCRIPT = Path(__file__).with_name("no_side_effects.py")


def side_effects(*arguments):
    # With -P, the directories of the tests do not hide modules of the same name.
    process = subprocess.run([sys.executable, "-P", SCRIPT, *arguments], capture_output=True, text=True, check=False)  # noqa: S603 - our own script
    assert process.returncode == 0, process.stderr
    return process.stdout.splitlines()


def test_importing_any_module_patches_nothing():
    assert side_effects("imports") == []


def test_uninstalling_the_instruments_restores_everything():
    assert side_effects("instruments") == []


def test_a_race_leaves_only_cancel_patched(tmp_path):
    assert side_effects("races", tmp_path / "app.db") == ["PostgreSQL changes psycopg.BaseConnection.cancel"]
