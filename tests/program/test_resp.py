"""Commands are told apart by their lengths, whatever their values hold."""

from hypothesis import given
from hypothesis import strategies as st

from fencepost.program.resp import commands, packed, split

WORDS = st.binary() | st.sampled_from([b"\r\n", b"*1\r\n$4\r\nPING\r\n", b"$"])
PIPELINES = st.lists(st.lists(WORDS, min_size=1, max_size=4), max_size=4)


@given(PIPELINES, st.data())
def test_each_prefix_of_a_pipeline_holds_its_whole_commands(pipeline, data):
    packet = b"".join(map(packed, pipeline))
    prefix = packet[: data.draw(st.integers(0, len(packet)))]
    found, is_unfinished = split(prefix)
    assert split(packet) == (pipeline, False)
    assert found == pipeline[: len(found)]
    assert is_unfinished == (b"".join(map(packed, found)) != prefix)


def test_other_protocols_are_never_held_back():
    assert [split(packet) for packet in (b"GET / HTTP/1.1\r\n", b"$5", b"* OK\r\n")] == [([], False)] * 3


def test_a_greeting_does_not_hide_the_command_behind_it():
    assert commands(packed(["PING"]) + packed(["JSON.SET", "a"])) == [[b"JSON.SET", b"a"]]
