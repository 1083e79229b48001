"""Fixtures for the tests of the commands."""

from pathlib import Path

import pytest

from tests.cli.helpers import BROKEN_INBOX_SOURCE


@pytest.fixture
def broken_inbox(tmp_path: Path) -> Path:
    """Return the path of an inbox that takes every delivery for a new one."""
    path = tmp_path / "wrong.py"
    path.write_text(BROKEN_INBOX_SOURCE)
    return path
