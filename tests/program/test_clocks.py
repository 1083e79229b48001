"""The replacements of SQLite's time functions."""

import sqlite3
from datetime import UTC, datetime

import pytest

from fencepost.program.clocks import evaluate_time_function

NOW = datetime(2030, 1, 1, 0, 0, 0, 250_000, tzinfo=UTC)


@pytest.mark.parametrize("modifier", ["subsec", "SUBSECOND"])
def test_a_leading_subsec_means_now(modifier):
    has_modifier = sqlite3.sqlite_version_info >= (3, 42)
    expected = "2030-01-01 00:00:00.250" if has_modifier else None
    assert evaluate_time_function(lambda: NOW, "datetime", modifier) == expected
