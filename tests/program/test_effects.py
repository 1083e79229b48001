"""A stub can take the place of any Python function that a check file lists in ``EFFECTS``."""

import asyncio
import functools

import pytest

from fencepost.program.effects import stub_effects

pytestmark = pytest.mark.unit


def test_closures_methods_and_coroutines_are_stubbed():
    real_calls = []
    stub_calls = []

    def retried(function):
        @functools.wraps(function)
        def wrapper(*arguments):
            return function(*arguments)

        return wrapper

    class Api:
        @classmethod
        def create(cls, amount, *, currency="EUR"):
            real_calls.append((amount, currency))

    async def send(text):
        real_calls.append(text)

    @retried
    async def notify(text):
        real_calls.append(text)

    stub_effects({Api.create: 1, send: 2, notify: 3}, stub_calls.append)

    assert Api.create(5, currency="USD") == 1
    assert asyncio.run(send("a")) == 2
    assert asyncio.run(notify("b")) == 3
    assert real_calls == []
    assert stub_calls == [
        {"cls": Api, "amount": 5, "*": (), "currency": "USD"},
        {"text": "a", "*": ()},
        {"*": ("b",)},
    ]
