"""A stub can take the place of any Python function that a check file lists in ``EFFECTS``."""

import asyncio
import functools
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait

from fencepost.base.patching.builtins import audit_hook
from fencepost.program.effects import stub_effects, watch_effects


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


def test_a_thread_may_call_an_effect_while_another_sets_its_profiler():
    calls = []
    futures = []
    caller = threading.current_thread()

    def send():
        pass

    def overtake(_event, _arguments):
        if threading.current_thread() is caller:
            futures.append(pool.submit(send))
            wait(futures)

    watch_effects([send], lambda name, _arguments: calls.append(name))
    with ThreadPoolExecutor(1) as pool, audit_hook(overtake, ["sys.setprofile"]):
        sys.setprofile(sys.getprofile())
    assert [future.exception() for future in futures] == [None]
    assert len(calls) == 1
