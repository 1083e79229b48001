"""``worker.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file."""

from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, invariant, multiple, precondition, rule

import worker
from chaos.targets import Call, Worker
from model import worker as model
from stateful_tests.comparison import Comparison
from stateful_tests.support import SETTINGS
from stateful_tests.transcript import REOPEN

# Few names and short times, so that calls often hit the same job, the end of a lease, or a deadline.
JOB_IDS = st.sampled_from("abcd")
OWNERS = st.sampled_from("vw")
TTLS = st.sampled_from([20, *range(1, 20)])  # shrinks to a long life, which needs no further call to extend it
LEASES = st.integers(1, 9)
ELAPSED = st.integers(-1, 2)  # time can go backward, because the clocks of two workers differ


def forge(ticket, field):
    """Return a ticket that differs from this one in a single field."""
    if field == "owner":
        return ticket._replace(owner="stranger")
    return ticket._replace(**{field: getattr(ticket, field) + 1})


class LeaseQueueMachine(RuleBasedStateMachine):
    """Each rule runs one call on the model and on the real queue. The invariants are checked after every rule."""

    worker = worker  # --worker replaces this, and so do the mutation tests
    tickets = Bundle("tickets")

    def __init__(self):
        super().__init__()
        self.queue = Comparison(Worker, self.worker, model.State())
        self.now_ms = 0

    def teardown(self):
        self.queue.close()

    def advance_clock(self, elapsed_ms):
        self.now_ms = max(0, self.now_ms + elapsed_ms)
        return self.now_ms

    def count_jobs(self, *statuses):
        return len([job for job in self.queue.state.jobs if job.status in statuses])

    # Rules. A sequence is short, so preconditions rule out most calls that would have no effect.

    @precondition(lambda self: self.count_jobs("pending", "leased") < 2)
    @rule(
        job_id=JOB_IDS,
        qty=st.sampled_from([5, 6]),
        elapsed_ms=ELAPSED,
        ttl_ms=TTLS,
        max_attempts=st.sampled_from([1, 2, 16]),
    )
    def enqueue(self, job_id, qty, elapsed_ms, ttl_ms, max_attempts):
        now_ms = self.advance_clock(elapsed_ms)
        self.queue.check_call(Call("enqueue", job_id, qty, now_ms, ttl_ms, max_attempts))

    @precondition(lambda self: self.count_jobs("pending", "leased") > 0)
    @rule(target=tickets, owner=OWNERS, elapsed_ms=ELAPSED, lease_ms=LEASES)
    def claim(self, owner, elapsed_ms, lease_ms):
        now_ms = self.advance_clock(elapsed_ms)
        result = self.queue.check_call(Call("claim", owner, now_ms, lease_ms))
        assert model.live_leases_are_kept(self.queue.previous_state, self.queue.state, now_ms)
        if result is None:
            return multiple()  # adds nothing to the bundle
        ticket = model.Lease(**result)
        assert model.token_is_new(self.queue.previous_state, ticket)
        return ticket

    @precondition(lambda self: self.count_jobs("leased") > 0)
    @rule(
        ticket=tickets,
        forged_field=st.none() | st.sampled_from(["qty", "owner", "token", "attempt", "lease_until"]),
        outcome=st.sampled_from(["ok", "retry", "permanent"]),
        elapsed_ms=ELAPSED,
        delay_ms=st.integers(0, 9),
    )
    def finish(self, ticket, forged_field, outcome, elapsed_ms, delay_ms):
        now_ms = self.advance_clock(elapsed_ms)
        if forged_field is not None:
            ticket = forge(ticket, forged_field)
        self.queue.check_call(Call("finish", ticket, outcome, now_ms, delay_ms))

    @precondition(lambda self: self.count_jobs("dead") > 0)
    @rule(job_id=JOB_IDS, elapsed_ms=ELAPSED, ttl_ms=TTLS)
    def redrive(self, job_id, elapsed_ms, ttl_ms):
        now_ms = self.advance_clock(elapsed_ms)
        self.queue.check_call(Call("redrive", job_id, now_ms, ttl_ms, "why"))

    @precondition(lambda self: self.count_jobs("pending", "leased") > 0)
    @rule(
        owner=OWNERS,
        elapsed_ms=ELAPSED,
        response=st.sampled_from([True, 1, "Retryable", "Permanent", "KeyError"]),
        send_ms=ELAPSED,
        jitter=st.sampled_from([0, 0.01, 0.02, 1]),  # the small ones give delays that end before the deadline
        lease_ms=LEASES,
    )
    def run_once(self, owner, elapsed_ms, response, send_ms, jitter, lease_ms):
        claim_ms = self.advance_clock(elapsed_ms)
        finish_ms = self.advance_clock(send_ms)
        self.queue.check_call(Call("run_once", owner, claim_ms, response, finish_ms, jitter, lease_ms))

    @rule()
    def reopen(self):
        self.queue.check_call(REOPEN)

    # Invariants

    @invariant()
    def committed_rows_match_the_model(self):
        self.queue.check_rows()

    @invariant()
    def model_keeps_its_invariants(self):
        assert model.tokens_never_decrease(self.queue.previous_state, self.queue.state)
        assert model.done_jobs_never_change(self.queue.previous_state, self.queue.state)
        assert model.redrives_are_audited(self.queue.previous_state, self.queue.state)


TestLeaseQueue = LeaseQueueMachine.TestCase
TestLeaseQueue.settings = SETTINGS
