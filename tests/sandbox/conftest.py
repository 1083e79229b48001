"""Fixtures for the tests of the sandbox."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.sandbox.support import create_real_files, silent_server, state_of


@pytest.fixture
def real(tmp_path: Path, default_sandbox: None) -> Iterator[Path]:  # noqa: ARG001 - for its effect
    """A directory that must stay as it is."""
    directory = create_real_files(tmp_path / "real")
    before = state_of(directory)
    yield directory
    assert state_of(directory) == before


@pytest.fixture
def server() -> Iterator[object]:
    """The address of a server that nothing may reach."""
    with silent_server(("127.0.0.1", 0)) as address:
        yield address
