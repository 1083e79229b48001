"""``worker.py`` does what its model says: Hypothesis makes programs of calls, and shortens one that goes wrong.

``--hypothesis-seed=7`` makes those of seed 7, each time the same.
"""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path
from typing import Any, ClassVar

import pytest
from hypothesis import Phase, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    Bundle,
    RuleBasedStateMachine,
    multiple,
    precondition,
    rule,
    run_state_machine_as_test,
)

from fencepost.engine.trial import difference
from fencepost.exercises.model.worker import Lease
from fencepost.model.base import Raised, same
from fencepost.storage.files import scratch_directory
from fencepost.target.loader import Target, load
from tests.mutation.faults import candidates

SETTINGS = settings(
    max_examples=200,
    stateful_step_count=15,  # many short programs find more than a few long ones
    deadline=None,
    derandomize=False,  # in CI too, where Hypothesis would take no notice of --hypothesis-seed
    print_blob=True,
    phases=set(Phase) - {Phase.explain},  # it takes longer than all the others
    report_multiple_bugs=False,  # to shorten one program is enough
)


class Comparison(RuleBasedStateMachine):
    """A model and a file side by side. Each step of a program is a call that ``compare`` makes on both."""

    system: ClassVar[Target]
    """The file under test, the model of it, and how its functions are called."""

    def __init__(self) -> None:
        super().__init__()
        self.system.begin()
        self.opened = ExitStack()
        self.path = str(self.opened.enter_context(scratch_directory()) / "queue.db")
        self.con = self.system.subject.open(self.path)
        self.state: Any = self.system.model.empty

    def teardown(self) -> None:
        self.con.close()
        self.opened.close()

    @rule()
    def reopen(self) -> None:
        self.con.close()
        self.con = self.system.subject.open(self.path)

    def compare(self, operation: str, arguments: dict[str, Any]) -> Any:
        """Make the call in the model and on the file: the replies must be the same, and then the rows."""
        self.state, expected = getattr(self.system.model, operation)(self.state, **arguments)
        try:
            reply = getattr(self.system.subject, operation)(self.con, **arguments)
        except Exception as error:  # noqa: BLE001 - an error is a reply, too
            reply = Raised(type(error).__name__, str(error))
        if not same(reply, expected):
            raise AssertionError(f"{operation} returns {reply!r}, must be {expected!r}")
        rows = self.system.subject.observe(self.path)
        if rows != self.state:
            raise AssertionError(f"after {operation}, {difference(rows, self.state)}")
        return reply


IDS, OWNERS = st.sampled_from("abcd"), st.sampled_from("vw")
TTLS, LEASES = st.integers(1, 20), st.integers(1, 9)  # ms; so short that calls often meet the end of one


@st.composite
def now(draw: st.DrawFn) -> int:
    """The time stands still or goes on from call to call; or back by 1 ms, as the clocks of two workers differ."""
    machine = draw(st.runner())
    machine.now_ms = max(0, machine.now_ms + draw(st.integers(-1, 2)))
    return int(machine.now_ms)


def or_forged(ticket: Lease) -> st.SearchStrategy[Lease]:
    """The ticket itself, or one that differs in a single field."""
    numbers = ("qty", "token", "attempt", "lease_until")
    forged = [ticket._replace(**{name: getattr(ticket, name) + 1}) for name in numbers]
    return st.just(ticket) | st.sampled_from([*forged, ticket._replace(owner="x")])


class LeaseQueue(Comparison):
    system = load(Path(__file__).parents[1] / "worker.py")
    tickets = Bundle("ticket")
    now_ms = 0

    def count(self, *statuses: str) -> int:
        return sum(job.status in statuses for job in self.state.jobs)

    @precondition(lambda self: self.count("pending", "leased") < 2)
    @rule(job_id=IDS, qty=st.sampled_from((5, 6)), now_ms=now(), ttl_ms=TTLS, max_attempts=st.sampled_from((1, 2, 16)))
    def enqueue(self, **arguments: Any) -> None:
        self.compare("enqueue", arguments)

    @precondition(lambda self: self.count("pending", "leased") > 0)
    @rule(target=tickets, owner=OWNERS, now_ms=now(), lease_ms=LEASES)
    def claim(self, **arguments: Any) -> Any:
        return self.compare("claim", arguments) or multiple()

    @precondition(lambda self: self.count("leased") > 0)
    @rule(
        ticket=tickets.flatmap(or_forged),
        outcome=st.sampled_from(("ok", "retry", "permanent")),
        now_ms=now(),
        delay_ms=st.integers(0, 9),
    )
    def finish(self, **arguments: Any) -> None:
        self.compare("finish", arguments)

    @precondition(lambda self: self.count("dead") > 0)
    @rule(job_id=IDS, now_ms=now(), ttl_ms=TTLS, note=st.just("why"))
    def redrive(self, **arguments: Any) -> None:
        self.compare("redrive", arguments)

    @precondition(lambda self: self.count("pending", "leased") > 0)
    @rule(
        owner=OWNERS,
        first=now(),  # what the clock says before the job is sent ...
        answer=st.sampled_from((True, 1, "Retryable", "Permanent", "KeyError")),  # returned or raised
        second=now(),  # ... and afterwards
        jitter=st.sampled_from((0, 0.01, 0.02, 1)),
        lease_ms=LEASES,
    )
    def run_once(self, **arguments: Any) -> None:
        self.compare("run_once", arguments)


TestLeaseQueue = LeaseQueue.TestCase
TestLeaseQueue.settings = SETTINGS


def failure(machine: type[Comparison], fault: str) -> str:
    """What Hypothesis says of the shipped file with this fault, which is one of ``exam/*.txt``: always the same."""
    (wrong,) = (each for each in candidates(machine.system.name) if each.name == fault)
    with scratch_directory() as folder:
        file = folder / f"{wrong.exercise}.py"
        file.write_text(wrong.text)
        broken = type(machine.__name__, (machine,), {"system": load(file)})
        try:
            run_state_machine_as_test(seed(0)(broken), settings=SETTINGS)
        except AssertionError as error:
            return "\n".join([str(error), *error.__notes__])
    return "nothing was found"


def test_a_late_finish_would_be_found() -> None:
    told = failure(LeaseQueue, "a late finish is taken while no one else claims")
    assert "'status': 'done'}, must be {'id': 'a', 'token': 1, 'status': 'stale'}" in told
    assert "state.run_once(answer=True, first=0, jitter=0, lease_ms=1, owner='v', second=1)" in told
    assert "@reproduce_failure(" in told


@pytest.mark.parametrize(
    ("fault", "told"),
    [
        ("a new job has the token 1", "after enqueue, jobs[0].token is 1, must be 0"),
        ("the ticket has the attempt before", "attempt=0, lease_until=1), must be Lease("),
        ("a finish counts its delay against the lease", "finish returns False, must be 'done'"),
        ("the audit has the next token", "after redrive, redrives[0].token is 1, must be 0"),
    ],
)
def test_a_fault_in_each_other_operation_would_be_found(fault: str, told: str) -> None:
    assert told in failure(LeaseQueue, fault)
