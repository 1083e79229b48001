"""``EFFECTS``: a stub takes the place of any Python function."""

import asyncio
import functools

from fencepost.program.effects import stub_effects


def test_closures_methods_and_coroutines_are_stubbed():
    real, calls = [], []

    def retried(function):
        return functools.wraps(function)(lambda *arguments: function(*arguments))  # noqa: PLW0108 - a decorator

    class Api:
        @classmethod
        def create(cls, amount, *, currency="EUR"):
            real.append((amount, currency))

    async def send(text):
        real.append(text)

    @retried
    async def notify(text):
        real.append(text)

    stub_effects({Api.create: 1, send: 2, notify: 3}, calls.append)
    assert (Api.create(5, currency="USD"), asyncio.run(send("a")), asyncio.run(notify("b"))) == (1, 2, 3)
    assert real == []
    assert calls == [{"cls": Api, "amount": 5, "*": (), "currency": "USD"}, {"text": "a", "*": ()}, {"*": ("b",)}]
