"""Fixtures for all tests of the package."""

import sys
from collections.abc import Iterator

import pytest

from fencepost.sandbox.policy import Resource


@pytest.fixture(scope="session", autouse=True)
def _allow_what_tests_use(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Many check files leave a note for their test in ``tmp_path``, which is outside of their sandbox.

    Some start Python, a shell or a small tool, which only a recent kernel can confine.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(Resource.PATH.variable, str(tmp_path_factory.getbasetemp()))
        patch.setenv(Resource.PROGRAM.variable, f"{sys.executable},sh,sleep,true")
        yield


@pytest.fixture
def default_sandbox(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give the code under test only what it would have for a user."""
    monkeypatch.delenv(Resource.PATH.variable)
    monkeypatch.delenv(Resource.PROGRAM.variable)
