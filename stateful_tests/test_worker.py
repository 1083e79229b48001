"""``worker.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file."""

from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, invariant, multiple, precondition, rule

from chaos.targets import Worker
from model import worker
from model.arguments import DURATIONS, TTLS
from model.calls import REOPEN, Call
from model.comparison import Model, assert_same
from model.guarantees import find_breach
from stateful_tests.cases.strategies import any_prefix, can_be_killed, killed_calls, repetitions, some_job_is
from stateful_tests.execution.database import Database
from stateful_tests.machine import MachineTest

# Few values, so that ids and times collide. Hypothesis shrinks toward the first, and draws a repeated one more often.
IDS = st.sampled_from(["a", "A", "7", "qty"])  # as SQL, the last two would be a number and a column
QUANTITIES = st.sampled_from([5, 1000])
LIFETIMES = st.sampled_from([20, TTLS[-1], TTLS[-1], 1])
BUDGETS = st.sampled_from([2, 16, 16, 1, 4])
OWNERS = st.sampled_from(["v", "w"])
LEASES = st.sampled_from([5, 1, DURATIONS[-1]])
OUTCOMES = st.sampled_from(["retry", "retry", "ok", "permanent"])
DELAYS = st.sampled_from([0, 2, 60_000])
RESPONSES = st.sampled_from([True, "Retryable", "Permanent", None, "KeyError"])  # of send; a string is raised
JITTERS = st.sampled_from([0, 0.02, 1])
WAITS = st.sampled_from([0, 0, 5, 1, -1])  # time can go back a little, as when the clocks of two workers differ


class LeaseQueueMachine(RuleBasedStateMachine):
    tickets = Bundle("tickets")  # no rule consumes a ticket, so it comes back when it is stale

    def __init__(self, program):
        super().__init__()
        self.model = Model(worker.State())
        self.sqlite = Database(program, worker.State())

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

    def after(self, wait_ms):
        """Return the time that is this long after the latest call."""
        return max(0, self.model.history.now_ms + wait_ms)

    def newest_ticket(self):
        return multiple(*self.model.history.tickets[:1])

    # The operations

    @rule(job_id=IDS, qty=QUANTITIES, ttl_ms=LIFETIMES, max_attempts=BUDGETS)
    def enqueue(self, job_id, qty, ttl_ms, max_attempts):
        self.both(Call("enqueue", job_id, qty, self.after(0), ttl_ms, max_attempts))

    @some_job_is("pending", "leased")
    @rule(target=tickets, owner=OWNERS, wait_ms=WAITS, lease_ms=LEASES)
    def claim(self, owner, wait_ms, lease_ms):
        self.both(Call("claim", owner, self.after(wait_ms), lease_ms))
        return self.newest_ticket()

    @some_job_is("leased")
    @rule(ticket=tickets, outcome=OUTCOMES, wait_ms=WAITS, delay_ms=DELAYS)
    def finish(self, ticket, outcome, wait_ms, delay_ms):
        self.both(Call("finish", ticket, outcome, self.after(wait_ms), delay_ms))

    @some_job_is("dead")
    @rule(job_id=IDS, ttl_ms=LIFETIMES, note=st.sampled_from(["why", "other"]))
    def redrive(self, job_id, ttl_ms, note):
        self.both(Call("redrive", job_id, self.after(0), ttl_ms, note))

    @some_job_is("pending", "leased")
    @rule(target=tickets, owner=OWNERS, response=RESPONSES, send_ms=WAITS, jitter=JITTERS, lease_ms=LEASES)
    def run_once(self, owner, response, send_ms, jitter, lease_ms):
        self.both(Call("run_once", owner, self.after(0), response, self.after(send_ms), jitter, lease_ms))
        return self.newest_ticket()

    @some_job_is("pending", "leased")
    @rule(left_ms=st.sampled_from([4, 1]))
    def edit(self, left_ms):
        """An operator moves a deadline with SQL, perhaps into a lease."""
        job = self.model.history.jobs("pending", "leased")[0]
        self.both(Call("edit", (job.id, "deadline", self.after(left_ms))))

    # Faults, and shortcuts to deep states

    @precondition(can_be_killed)
    @rule(target=tickets, call=killed_calls())
    def kill_at_a_hook(self, call):
        """Make the call in a real process, send that SIGKILL, and go on with the reopened file."""
        self.both(call)
        return self.newest_ticket()

    @precondition(lambda self: REOPEN not in self.model.calls)
    @rule()
    def reopen_the_file(self):
        self.both(REOPEN)

    @initialize(target=tickets, prefix=any_prefix(Worker))
    def begin_in_a_situation(self, prefix):
        for call in prefix:
            self.both(call)
        return multiple(*reversed(self.model.history.tickets))

    @precondition(lambda self: self.model.steps)
    @rule(target=tickets, length=st.integers(1, 4), times=st.integers(1, 4))
    def repeat_the_latest_changes(self, length, times):
        for call in repetitions(self.model, length, times):
            self.both(call)
        return self.newest_ticket()


class TestLeaseQueue(MachineTest):
    machine = LeaseQueueMachine
    target = Worker
    sequences = 200
    steps = 40
    checked_elsewhere = ("open_queue", "retry_delay", "run_file")
