"""``client.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file."""

import asyncio
from contextlib import closing, suppress
from pathlib import Path

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule

import client
from chaos.targets import Client
from model import client as model
from stateful_tests.support import SETTINGS, assert_same, result_of, temporary_directory

TIMEOUT_S = 5
HUGE_SEQ = 10**50  # fits into a line, but not into an SQLite integer


@st.composite
def seqs(draw):
    """Draw the seq of a known event, of the next one, or of one after a gap."""
    next_seq = len(draw(st.runner()).state.ledger)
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


async def run_session(client, path, sent):
    """Connect ``run_client`` to a publisher that sends these bytes. Return everything that it gets back."""
    received = asyncio.get_running_loop().create_future()

    async def publish(reader, writer):
        # Closing with unread data resets the connection and can discard the ACKs, so send everything at once.
        writer.write(sent)
        writer.write_eof()
        with closing(writer):
            received.set_result(await reader.read())

    async with await asyncio.start_server(publish, "127.0.0.1", 0) as server:
        host, port = server.sockets[0].getsockname()
        with suppress(client.BadLine, client.Conflict, client.Gap):  # each shows as a missing ACK
            await client.run_client(path, host, port, TIMEOUT_S)
        return await asyncio.wait_for(received, TIMEOUT_S)


class ReceiverMachine(RuleBasedStateMachine):
    """Each rule runs one call on the model and on the real store. The invariants are checked after every rule."""

    client = client  # --client replaces this, and so do the mutation tests

    def __init__(self):
        super().__init__()
        self.directory = temporary_directory()
        self.path = Path(self.directory.name, "store.db")
        self.con = self.client.open_store(self.path)
        self.state = model.State()
        self.previous_state = self.state

    def teardown(self):
        self.con.close()
        self.directory.cleanup()

    def advance_model(self, operation, *arguments):
        """Apply an operation of the model, and return the result that the real call must have."""
        self.previous_state = self.state
        self.state, expected = operation(self.state, *arguments)
        return expected

    # Rules

    @rule(seq=seqs(), delta=DELTAS)
    def apply_event(self, seq, delta):
        expected = self.advance_model(model.apply_event, seq, delta)
        actual = result_of(lambda: self.client.apply_event(self.con, seq, delta), model.Error)
        assert_same(actual, expected, "apply_event()")

    @rule(line=LINES)
    def consume_line(self, line):
        expected = self.advance_model(model.consume_line, line)
        actual = result_of(lambda: self.client.consume_line(self.con, line), model.Error)
        assert_same(actual, expected, "consume_line()")
        if isinstance(actual, bytes):
            assert model.is_in_ledger(self.state, line)

    @rule(lines=st.lists(LINES, max_size=4))
    def receive(self, lines):
        sent = b"".join(lines)
        expected = self.advance_model(model.receive, sent)
        actual = asyncio.run(run_session(self.client, self.path, sent))
        assert_same(actual, expected, "what the publisher received")

    @rule()
    def reopen(self):
        self.con.close()
        self.con = self.client.open_store(self.path)

    # Invariants

    @invariant()
    def rows_match_the_model(self):
        assert_same(Client.read_committed(self.path), self.state, "rows")

    @invariant()
    def no_transaction_is_left_open(self):
        assert not self.con.in_transaction

    @invariant()
    def model_keeps_its_invariants(self):
        assert model.checkpoint_matches_ledger(self.state)
        assert model.ledger_only_grows(self.previous_state, self.state)


TestReceiver = ReceiverMachine.TestCase
TestReceiver.settings = SETTINGS
