"""``client.py`` does what its model says, with the same rows in its file: Hypothesis makes programs of calls."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import rule

from fencepost.exercises.model.client import FAR, NO_LINES, written
from fencepost.target.loader import load
from stateful_tests.test_worker import SETTINGS, Comparison, failure

# An event that is known, the next one, one too early, and one that no column can hold.
SEQS = st.runner().flatmap(lambda self: st.sampled_from([*range(len(self.state.ledger) + 2), FAR]))
DELTAS = st.sampled_from((0, 7, -7, 1000, -1000))
LINES = st.builds(written, SEQS, DELTAS) | st.sampled_from(NO_LINES)


class Receiver(Comparison):
    system = load(Path(__file__).parents[1] / "client.py")

    @rule(seq=SEQS, delta=DELTAS)
    def apply_event(self, **arguments: Any) -> None:
        self.compare("apply_event", arguments)

    @rule(line=LINES)
    def consume_line(self, **arguments: Any) -> None:
        self.compare("consume_line", arguments)

    @rule(sent=st.lists(LINES, max_size=4).map(b"".join))
    def receive(self, **arguments: Any) -> None:
        self.compare("receive", arguments)


TestReceiver = Receiver.TestCase
TestReceiver.settings = SETTINGS


def test_a_wrong_total_would_be_found() -> None:
    told = failure(Receiver, "a total forgets what it was")
    assert told.startswith("after apply_event, checkpoint[0].total is 0, must be 7")
    assert "state.apply_event(delta=7, seq=0)\nstate.apply_event(delta=0, seq=1)" in told


@pytest.mark.parametrize(
    ("fault", "told"),
    [
        ("the ACK has no LF", r"consume_line returns b'ACK 0', must be b'ACK 0\n'"),
        ("RESUME names the next event", r"receive returns b'RESUME 0\n', must be b'RESUME -1\n'"),
    ],
)
def test_a_fault_in_each_other_operation_would_be_found(fault: str, told: str) -> None:
    assert told in failure(Receiver, fault)
