"""Each of these passes without the flag."""

import asyncio
import os
import time
from unittest import mock

import freezegun
import pytest
from bakery import observers
from django.db.models import QuerySet


def test_a_mocked_query_set(oven):
    with mock.patch.object(QuerySet, "first", side_effect=[None, oven]):
        assert [observers.is_only_oven(oven), observers.is_only_oven(oven)] == [True, False]


def test_the_callers_of_a_function(caplog):
    def helper():
        observers.log(stacklevel=2)
        observers.log(stacklevel=3)

    helper()
    first = helper.__code__.co_firstlineno
    places = [(record.funcName, record.lineno - first) for record in caplog.records]
    assert places == [("helper", 1), ("test_the_callers_of_a_function", 4)]


def test_a_coroutine_function():
    async def main():
        return await observers.name_of_caller(1)

    with pytest.raises(TypeError):
        observers.name_of_caller()
    coroutine = observers.name_of_caller(0)
    assert coroutine.__qualname__ == "name_of_caller"
    coroutine.close()
    assert asyncio.run(main()) == "main"


def test_a_clock_that_ticks_when_it_is_read(oven):
    with freezegun.freeze_time("2024-05-05", auto_tick_seconds=1):
        before = time.time()
        observers.is_only_oven(oven)
        assert time.time() == before + 1


def test_few_calls_that_write_nothing_get_a_fork():
    forks = []
    os.register_at_fork(before=lambda: forks.append(1))
    for cents in range(20_000):
        observers.fee(cents)
    assert len(forks) <= 8
