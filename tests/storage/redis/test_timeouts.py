"""Blocking commands wait only for a moment, and nothing else in a packet changes."""

import pytest

from fencepost.drivers.resp import encode_commands
from fencepost.storage.redis.timeouts import with_short_timeouts


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("BRPOP a b 5", "BRPOP a b 0.01"),
        ("BLMOVE a b LEFT LEFT 5", "BLMOVE a b LEFT LEFT 0.01"),
        ("BLMPOP 5 1 a LEFT", "BLMPOP 0.01 1 a LEFT"),
        ("XREADGROUP GROUP g c BLOCK 5000 STREAMS s >", "XREADGROUP GROUP g c BLOCK 10 STREAMS s >"),
        ("XREAD STREAMS s 0", "XREAD STREAMS s 0"),
        ("BRPOP a 0", "BRPOP a 0"),
    ],
)
def test_a_finite_timeout_is_shortened(command, expected):
    assert with_short_timeouts(encode_commands(command.split())) == encode_commands(expected.split())


def test_the_other_words_of_a_pipeline_are_kept():
    before = [["BRPOP", "jobs", 1], ["SET", "limit", 500], ["SET", "a", "x\r\nBLOCK"], ["BLPOP", "b", 5]]
    after = [["BRPOP", "jobs", 0.01], ["SET", "limit", 500], ["SET", "a", "x\r\nBLOCK"], ["BLPOP", "b", 0.01]]
    assert with_short_timeouts(encode_commands(*before)) == encode_commands(*after)
