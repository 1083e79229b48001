"""Commands are told apart by their lengths, whatever their values contain."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.drivers.resp import data_commands, encode_commands, split_commands

WORDS = st.binary() | st.sampled_from([b"\r\n", b"*1\r\n$4\r\nPING\r\n", b"$"])
PIPELINES = st.lists(st.lists(WORDS, min_size=1, max_size=4), max_size=4)


@given(PIPELINES, st.data())
def test_any_prefix_of_a_pipeline_yields_its_whole_commands(pipeline, data):
    packet = encode_commands(*pipeline)
    assert split_commands(packet) == (pipeline, False)

    prefix = packet[: data.draw(st.integers(0, len(packet)))]
    commands, is_incomplete = split_commands(prefix)
    assert commands == pipeline[: len(commands)]
    assert is_incomplete == (encode_commands(*commands) != prefix)


@pytest.mark.parametrize("packet", [b"GET / HTTP/1.1\r\n", b"$5", b"* OK\r\n"])
def test_other_protocols_are_never_held_back(packet):
    assert split_commands(packet) == ([], False)


def test_a_handshake_does_not_hide_the_command_behind_it():
    assert data_commands(encode_commands(["PING"], ["JSON.SET", "a"])) == [[b"JSON.SET", b"a"]]
