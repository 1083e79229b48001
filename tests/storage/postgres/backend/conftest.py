"""Databases on the embedded server of this process."""

from collections.abc import Iterator

import psycopg
import pytest

import fencepost


@pytest.fixture
def url(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    monkeypatch.delenv("FENCEPOST_DATABASE", raising=False)
    with fencepost.postgres() as new_url:
        yield new_url


@pytest.fixture
def db(url: str) -> Iterator[psycopg.Connection]:
    """The test's own connection, in autocommit mode."""
    with psycopg.connect(url, autocommit=True) as connection:
        yield connection
