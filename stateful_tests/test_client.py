"""``client.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file."""

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule

import client
from chaos.targets import Call, Client
from model import client as model
from stateful_tests.comparison import Comparison
from stateful_tests.support import SETTINGS
from stateful_tests.transcript import REOPEN

HUGE_SEQ = 10**50  # fits into a line, but not into an SQLite integer


@st.composite
def seqs(draw):
    """Draw the seq of a known event, of the next one, or of one after a gap."""
    next_seq = len(draw(st.runner()).store.state.ledger)
    return draw(st.sampled_from([*range(next_seq), next_seq, next_seq + 1, HUGE_SEQ]))


DELTAS = st.sampled_from([0, 7, -7, 1000, -1000])
MALFORMED_LINES = st.sampled_from(
    [
        b"",
        b"\n",
        b"EVENT 0 0",
        b"EVENT 0 0\r\n",
        b"EVENT 0 0\n\n",
        b"EVENT 0 0 \n",
        b"EVENT  0 0\n",
        b"event 0 0\n",
        b"EVENT 00 0\n",
        b"EVENT -1 0\n",
        b"EVENT 0 -0\n",
        b"EVENT 0 +7\n",
        b"EVENT 0 07\n",
        b"EVENT 0 1001\n",
        b"EVENT 0 -1001\n",
    ]
)
LINES = st.builds(model.format_line, seqs(), DELTAS) | MALFORMED_LINES


class ReceiverMachine(RuleBasedStateMachine):
    """Each rule runs one call on the model and on the real store. The invariants are checked after every rule."""

    client = client  # --client replaces this, and so do the mutation tests

    def __init__(self):
        super().__init__()
        self.store = Comparison(Client, self.client, model.State())

    def teardown(self):
        self.store.close()

    # Rules

    @rule(seq=seqs(), delta=DELTAS)
    def apply_event(self, seq, delta):
        self.store.check_call(Call("apply_event", seq, delta))

    @rule(line=LINES)
    def consume_line(self, line):
        result = self.store.check_call(Call("consume_line", line))
        if isinstance(result, bytes):
            assert model.is_in_ledger(self.store.state, line)

    @rule(lines=st.lists(LINES, max_size=4))
    def receive(self, lines):
        self.store.check_call(Call("receive", b"".join(lines)))

    @rule()
    def reopen(self):
        self.store.check_call(REOPEN)

    # Invariants

    @invariant()
    def committed_rows_match_the_model(self):
        self.store.check_rows()

    @invariant()
    def model_keeps_its_invariants(self):
        assert model.checkpoint_matches_ledger(self.store.state)
        assert model.ledger_only_grows(self.store.previous_state, self.store.state)


TestReceiver = ReceiverMachine.TestCase
TestReceiver.settings = SETTINGS
