"""Fixtures for all tests of the package."""

from collections.abc import Iterator

import pytest

from fencepost.sandbox.policy import Resource


@pytest.fixture(scope="session", autouse=True)
def _allow_the_directories_of_tests(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Many check files leave a note for their test in ``tmp_path``, which is outside of their sandbox."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(Resource.PATH.variable, str(tmp_path_factory.getbasetemp()))
        yield


@pytest.fixture
def default_sandbox(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give the code under test only what it would have for a user."""
    monkeypatch.delenv(Resource.PATH.variable)
