"""``EFFECTS`` and ``did``: a stub takes the place of any Python function, and a call names one job."""

import asyncio
import functools
from dataclasses import dataclass

import pytest

from fencepost.program import inside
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


@dataclass
class Task:
    job_id: str
    queue: str


@pytest.mark.parametrize(
    ("value", "jobs"),
    [
        (b"a", ["a"]),
        (["a", "b"], ["a", "b"]),
        ({"job": "a", "queue": "b"}, ["a"]),
        (Task("b", "a"), ["b"]),
        ({"to": "b", "a": 1}, ["b"]),
        ({"a": 1}, ["a"]),
        ("ann", []),
    ],
)
def test_which_jobs_a_value_names(value, jobs):
    assert inside.jobs_in((value,)) == jobs


def test_a_record_with_two_candidates_is_not_guessed(monkeypatch):
    reasons = []
    monkeypatch.setattr(inside, "end", reasons.append)
    inside.jobs_in({"to": "a", "cc": "b"})
    assert reasons == ["cannot tell which job {'to': 'a', 'cc': 'b'} names: call did(job) with the job alone"]
