"""The samples are relative to the working directory."""

from pathlib import Path

import pytest


@pytest.fixture(autouse=True)
def _in_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "test_shop.py").touch()
    monkeypatch.chdir(tmp_path)
