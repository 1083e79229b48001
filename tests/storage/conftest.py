"""Fixtures for the tests of interceptors."""

from collections.abc import Iterator

import pytest

from fencepost.storage.interception.instruments import Instruments


@pytest.fixture
def instruments() -> Iterator[Instruments]:
    """Instruments that are installed for the duration of one test."""
    instruments = Instruments()
    with instruments.installed():
        yield instruments
