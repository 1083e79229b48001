import pytest


@pytest.fixture(autouse=True)
def frozen_clock(monkeypatch):
    """As with freezegun. It is meant for the application, and would break a race."""
    monkeypatch.setattr("time.monotonic", lambda: 1e9)
