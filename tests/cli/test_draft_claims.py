"""How ``fencepost try`` derives the function ``claim`` from what a guessed call returns."""

import queue

import pytest

from fencepost.base.errors import ConfigError
from fencepost.cli.drafts.claims import MARK, ClaimReader

pytestmark = pytest.mark.unit


def test_an_example_value_is_not_taken_for_the_job():
    reader = ClaimReader()
    claimed = {"kind": "a", "body": f"{MARK}a".encode()}
    assert reader.read(claimed) == ("a", claimed)
    assert reader.shape("").payload == "['body'].decode()"


def test_a_claim_may_both_raise_and_return_nothing():
    reader = ClaimReader()
    with pytest.raises(queue.Empty), reader.noting_errors():
        raise queue.Empty
    reader.read((None, None))
    reader.read((7, f"{MARK}a"))
    assert reader.shape("Empty").claim("queue.get()").splitlines()[3:] == [
        "    except Empty:",
        "        return None",
        "    if not ticket[1]:",
        "        return None",
        "    return ticket[1], ticket",
    ]


def test_a_result_without_the_job_is_shown():
    reader = ClaimReader()
    assert reader.read(None) is None
    reader.raise_if_unreadable()
    assert reader.read({"id": 7}) is None
    with pytest.raises(ConfigError, match=r"does not return the job that was put, but \{'id': 7\}"):
        reader.raise_if_unreadable()


def test_a_result_that_is_always_true_cannot_say_that_there_is_no_job():
    reader = ClaimReader()
    reader.read(("empty",))
    reader.read((f"{MARK}a",))
    with pytest.raises(ConfigError, match="although there is no job"):
        reader.shape("")
