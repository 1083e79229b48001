"""Which statements need a server whose clock can be set."""

from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.storage.postgres.clock import PostgresClock, computes_with_time


@pytest.mark.parametrize(
    "condition",
    [
        "due <= now()",
        "due <= extract(epoch from now())",
        "due < timezone('utc', now())",
        "(now() at time zone 'utc') > due",
        "due <= floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint",
        "current_timestamp::date - 1 = day",
        "now() BETWEEN starts AND ends",
    ],
)
def test_a_comparison_with_the_time_is_found_in_any_form(condition):
    assert computes_with_time("SELECT 1 WHERE " + condition)


@pytest.mark.parametrize(
    "sql",
    [
        "UPDATE jobs SET tries = tries + 1, changed = now() WHERE tries < 3",
        "INSERT INTO jobs VALUES (1, extract(epoch from now())) ON CONFLICT (id) DO UPDATE SET n = n + 1",
        "CREATE TABLE jobs (at timestamp DEFAULT timezone('utc', now()), n int CHECK (n > 0))",
    ],
)
def test_storing_the_time_is_harmless(sql):
    assert not computes_with_time(sql)


def test_a_stored_function_from_the_import_is_refused_when_it_is_called():
    python_clock = SimpleNamespace(is_frozen=False)
    clock = PostgresClock(python_clock, server_clock=None)
    clock.require_control(
        "CREATE FUNCTION stamp() RETURNS date AS 'SELECT now()' LANGUAGE sql;"
        "CREATE OR REPLACE FUNCTION queue.fetch() RETURNS int AS 'SELECT id FROM jobs WHERE due < now()' LANGUAGE sql"
    )
    python_clock.is_frozen = True
    clock.require_control("SELECT stamp()")
    with pytest.raises(ConfigError, match="cannot control the clock"):
        clock.require_control("SELECT queue.fetch()")
