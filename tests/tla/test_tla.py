"""TLC finds the same states and results in the TLA+ specifications as the engine finds in the models.

Each specification was written from its contract. Both sides are reduced to a set of pairs: a state, and the call that
led to it with its result, in the form of the specifications' variable ``last_call``.
"""

import shutil
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest

from fencepost.gate.exercises.client_model import RECEIVER
from fencepost.gate.exercises.model import client, worker
from fencepost.gate.exercises.worker_model import JOB_IDS, NOTE, QTY, QUEUE, Queue
from fencepost.model.base import ExplorationLimits, Raised
from fencepost.model.explore import StateSpace
from tests.tla import tlc

NO_CALL = ("", "")
SMALL_STATE_SPACE = 20_000  # mutants are checked only against these, which is enough to find them


class LargeQueue(Queue):
    """A queue that is explored to its end, although it has more transitions than the gate would follow."""

    _exploration_limits = ExplorationLimits()


class QueueSpecification:
    """``Queue.tla`` with the bounds of a ``Queue`` model."""

    module = "Queue"
    config = ("SPECIFICATION Spec", "VIEW Canonical")

    def __init__(self, model):
        self.model = replace(model, calls_run_once=False)  # run_once only combines the operations that are specified
        self.constants = {
            "NJobs": model.max_jobs,
            "Owners": len(model.owners),
            "NRedrives": model.max_redrives,
            "Budgets": model.attempt_limits,
            "Ttls": model.ttls,
            "Leases": model.lease_durations,
        }

    def translate(self, variables):
        jobs = tuple(self._job(seq, row) for seq, row in enumerate(variables["jobs"], start=1))
        audits = tuple(self._audit(seq, row) for seq, row in enumerate(variables["redrives"], start=1))
        last_call = tuple(part for part in variables["last_call"] if part != 0)  # zeros pad it to a fixed length
        return self.model.key(worker.State(jobs, audits)), last_call

    def _job(self, seq, row):
        # The specification numbers jobs and owners from 1, and writes NULL as 0 or "".
        return worker.Job(
            seq=seq,
            id=JOB_IDS[seq - 1],
            qty=QTY,
            status=row["status"],
            attempts=row["attempts"],
            max_attempts=row["budget"],
            token=row["token"],
            available_at=row["available"],
            deadline=row["deadline"],
            owner=self.model.owners[row["owner"] - 1] if row["owner"] else None,
            lease_until=row["until"] or None,
            reason=row["reason"] or None,
        )

    def _audit(self, seq, row):
        return worker.Audit(seq=seq, id=JOB_IDS[row["job"] - 1], token=row["token"], at_ms=row["at"], note=NOTE)


class StreamSpecification:
    """``Stream.tla`` with the bounds of a ``Receiver`` model."""

    module = "Stream"
    config = ("SPECIFICATION Spec",)

    def __init__(self, model):
        self.model = model
        self.constants = {"Events": model.max_events, "Deltas": model.deltas}

    def translate(self, variables):
        ledger = tuple(client.Entry(seq, delta) for seq, delta in enumerate(variables["ledger"]))
        checkpoint = client.Checkpoint(last=len(ledger) - 1, total=variables["total"])
        operation, result, seq = variables["last_call"]
        last_call = (operation, result, seq) if result == "ACK" else (operation, result)
        return client.State((checkpoint,), ledger), last_call


SPECIFICATIONS = [
    *(QueueSpecification(model) for model in QUEUE.worlds),
    QueueSpecification(LargeQueue(max_jobs=3, attempt_limits=(1,), ttls=(2,), lease_durations=(1,), max_redrives=0)),
    StreamSpecification(RECEIVER),
]


@cache
def explored_by_engine(model):
    space = StateSpace(model)
    assert space.expanded == len(space.states), "the search has stopped at a limit"
    pairs = {(model.key(model.empty), NO_CALL)}
    for index in range(len(space.states)):
        for scenario in space.scenarios(index):
            pairs.add((model.key(scenario.after), as_last_call(scenario.call.function, scenario.result)))
    return pairs


def as_last_call(operation, result):
    if isinstance(result, worker.Lease):
        return operation, "ticket", JOB_IDS.index(result.id) + 1, result.token, result.attempt
    if isinstance(result, bytes):
        return operation, "ACK", int(result.removeprefix(b"ACK "))
    if isinstance(result, Raised):
        return operation, result.error
    return operation, str(result)


def explored_by_tlc(specification, directory):
    states = tlc.reachable_states(directory, specification.module, specification.constants, specification.config)
    return {specification.translate(variables) for variables in states}


@pytest.fixture
def directory(tmp_path):
    """A directory with copies of the specifications, which TLC fills with its own files."""
    for file in Path(__file__).parent.glob("*.tla"):
        shutil.copy(file, tmp_path)
    return tmp_path


@pytest.mark.parametrize("specification", SPECIFICATIONS, ids=lambda specification: repr(specification.model))
def test_specification_and_model_have_the_same_states_and_results(specification, directory):
    assert explored_by_engine(specification.model) == explored_by_tlc(specification, directory)


@pytest.mark.parametrize(
    ("module", "old", "new"),
    [
        pytest.param("Queue", "job.until <= now)", "job.until < now)", id="a lease expires one millisecond late"),
        pytest.param("Queue", "!.token = @ + 1, ", "", id="the token is not incremented"),
        pytest.param(
            "Queue",
            "now < job.until /\\ now",
            "now <= job.until /\\ now",
            id="a finish at the end of the lease is accepted",
        ),
        pytest.param(
            "Queue",
            "job.attempts >= job.budget -> ",
            "job.attempts > job.budget -> ",
            id="the last attempt can be retried",
        ),
        pytest.param(
            "Queue",
            '!.status = "pending", !.attempts = 0',
            '!.status = "pending"',
            id="a redrive keeps the attempts",
        ),
        pytest.param("Stream", '"ACK", seq>>', '"ACK", seq + 1>>', id="an ACK names the next event"),
    ],
)
def test_a_mutated_specification_differs_from_the_model(module, old, new, directory):
    file = directory / f"{module}.tla"
    source = file.read_text()
    assert old in source
    file.write_text(source.replace(old, new))

    for specification in SPECIFICATIONS:
        if specification.module != module:
            continue
        expected = explored_by_engine(specification.model)
        if len(expected) < SMALL_STATE_SPACE and explored_by_tlc(specification, directory) != expected:
            return
    pytest.fail("the mutant has the same states and results")


def test_every_job_ends_if_workers_keep_polling(directory):
    smallest = SPECIFICATIONS[0]
    tlc.check(directory, smallest.module, smallest.constants, ["SPECIFICATION Polled", "PROPERTY Ends"])
