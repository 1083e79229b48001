"""The sequences of a search survive in the database of examples."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.gate.queues import saved
from fencepost.model.base import RESTART, Ticket
from fencepost.model.queues.calls import SWEEP, ack, claim, put, wait

tickets = st.builds(Ticket, st.integers(0, 2000))
calls = st.one_of(
    st.sampled_from([SWEEP, RESTART]),
    st.builds(put, st.sampled_from("abc")),
    st.builds(claim, tickets),
    st.builds(ack, tickets),
    st.builds(wait, st.integers(0, 10**6) | st.floats(0, 10**6)),
)
sequences = st.dictionaries(st.text(), st.lists(st.lists(calls, max_size=5).map(tuple), max_size=3), max_size=3)


@given(first=sequences, second=sequences)
def test_the_latest_sequences_come_back_unchanged(first, second, tmp_path_factory):
    directory = str(tmp_path_factory.mktemp("examples"))
    saved.save(directory, "check", first)
    saved.save(directory, "check", second)
    assert repr(saved.load(directory, "check")) == repr(second)  # a ticket equals a plain tuple
    assert saved.load(directory, "other") == {}


@pytest.mark.parametrize("damage", [b"", b"\xff", b"[1]", b'{"": [[["put"]]]}', b'{"": [[["ack", [[1, 2]], null]]]}'])
def test_damaged_sequences_count_as_none(damage, tmp_path):
    saved.save(str(tmp_path), "check", {"": [(put("a"),)]})
    for file in filter(lambda path: path.is_file(), tmp_path.rglob("*")):
        file.write_bytes(damage)
    assert saved.load(str(tmp_path), "check") == {}
