"""``client.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file."""

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from chaos.targets import Client
from model import client
from model.arguments import HUGE_SEQ, MALFORMED_LINES
from model.calls import REOPEN, Call
from model.comparison import Model, assert_same
from model.guarantees import find_breach
from stateful_tests.cases.strategies import any_prefix, can_be_killed, killed_calls, repetitions
from stateful_tests.execution.database import Database
from stateful_tests.machine import MachineTest

AHEAD = st.sampled_from([0, 0, 0, -1, -2, -3, 1, HUGE_SEQ])  # of the next event: -1 is a duplicate, and 1 a gap
DELTAS = st.sampled_from([0, 7, -7, client.MAX_DELTA, -client.MAX_DELTA])
MALFORMED = st.sampled_from(MALFORMED_LINES)


class ReceiverMachine(RuleBasedStateMachine):
    def __init__(self, program):
        super().__init__()
        self.model = Model(client.State())
        self.sqlite = Database(program, client.State())

    def teardown(self):
        self.sqlite.close()

    def both(self, call):
        expected = self.model.run(call)
        actual = self.sqlite.run(call)
        assert_same(actual, expected, f"{call.operation}()")

    @invariant()
    def rows_agree(self):
        assert_same(self.sqlite.rows(), self.model.rows, "rows")

    @invariant()
    def guarantees_hold(self):
        for step in self.model.unjudged_steps():
            assert find_breach(step) is None

    def seq(self, ahead):
        return max(0, len(self.model.rows.ledger) + ahead)

    # The operations

    @rule(ahead=AHEAD, delta=DELTAS)
    def apply_event(self, ahead, delta):
        self.both(Call("apply_event", self.seq(ahead), delta))

    @rule(ahead=AHEAD, delta=DELTAS)
    def consume_line(self, ahead, delta):
        self.both(Call("consume_line", client.format_line(self.seq(ahead), delta)))

    @rule(line=MALFORMED)
    def consume_a_malformed_line(self, line):
        self.both(Call("consume_line", line))

    @rule(ahead=AHEAD, deltas=st.lists(DELTAS, max_size=3), noise=MALFORMED, position=st.integers(0, 3))
    def receive(self, ahead, deltas, noise, position):
        """A whole session of ``run_client``, on a real connection."""
        lines = [client.format_line(seq, delta) for seq, delta in enumerate(deltas, start=self.seq(ahead))]
        lines.insert(position, noise)
        self.both(Call("receive", b"".join(lines)))

    # Faults, and shortcuts to deep states

    @precondition(can_be_killed)
    @rule(call=killed_calls())
    def kill_at_a_hook(self, call):
        """Make the call in a real process, send that SIGKILL, and go on with the reopened file."""
        self.both(call)

    @precondition(lambda self: REOPEN not in self.model.calls)
    @rule()
    def reopen_the_file(self):
        self.both(REOPEN)

    @initialize(prefix=any_prefix(Client))
    def begin_in_a_situation(self, prefix):
        for call in prefix:
            self.both(call)

    @precondition(lambda self: self.model.steps)
    @rule(length=st.integers(1, 4), times=st.integers(1, 4))
    def repeat_the_latest_changes(self, length, times):
        for call in repetitions(self.model, length, times):
            self.both(call)


class TestReceiver(MachineTest):
    machine = ReceiverMachine
    target = Client
    sequences = 30
    steps = 20
    checked_elsewhere = ("open_store", "parse_line", "replay", "run_client")
