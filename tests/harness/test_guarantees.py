"""Each guarantee has a wrong model that breaks it, and the model check finds that in the fewest calls."""

import re
from dataclasses import replace
from random import Random

import pytest

from chaos.targets import PROJECT_ROOT, Worker
from fencepost.gate.exercises.model import operations as operations_of_engine
from fencepost.gate.exercises.worker_model import Queue
from fencepost.model.explore import InvariantViolated, StateSpace
from model import arguments as arg
from model import checker, client, diagram, worker
from model.calls import Call, Transition
from model.guarantees import QUEUE_GUARANTEES, RECEIVER_GUARANTEES, find_breach
from model.operations import OPERATIONS, QUEUE, Operation
from stateful_tests.machine import run_machine
from stateful_tests.test_worker import LeaseQueueMachine
from stateful_tests.violations import Violation, check_calls

FREE = {"owner": None, "lease_until": None}


def updating(arguments, condition, change):
    """Return an operation that changes each job that meets the condition. A change to None removes the job."""

    def added(state, *values):
        jobs = [change(job) if condition(job, *values) else job for job in state.jobs]
        return state._replace(jobs=tuple(filter(None, jobs))), True

    return Operation(added, arguments)


def holds(job, ticket, now_ms):
    return ticket == worker.ticket_of(job) and now_ms < job.lease_until


def released(job, **columns):
    return job._replace(status="pending", **FREE, **columns)


def given_up(job):
    return job._replace(status="dead", reason="canceled", **FREE)


def by_holder(change):
    return updating([arg.TICKET, arg.NOW], holds, change)


def by_operator(status, change):
    return updating([arg.JOB_ID], lambda job, job_id: (job.id, job.status) == (job_id, status), change)


def release_that_compares(*fields):
    def condition(job, ticket, now_ms):
        current = worker.ticket_of(job)
        is_live = current is not None and now_ms < current.lease_until
        return is_live and all(getattr(ticket, name) == getattr(current, name) for name in fields)

    return updating([arg.TICKET, arg.NOW], condition, released)


def altered(name, alter, operations=OPERATIONS):
    """Return an operation whose outcome passes through ``alter``, which also gets the state before."""
    original = operations[name]

    def model(state, *values):
        return alter(state, *original.model(state, *values))

    model.__name__ = name
    return replace(original, model=model)


def without_audit(before, after, result):
    return after._replace(redrives=before.redrives), result


def with_the_current_ticket(_before, after, result):
    return after, result or next(filter(None, map(worker.ticket_of, after.jobs)), None)


def with_no_attempt(_before, after, result):
    return after._replace(jobs=tuple(job._replace(attempts=0) for job in after.jobs)), result


def forget_audits(state):
    return state._replace(redrives=()), True


def reset(_state):
    return client.State(), True


def skip(state):
    last = state.checkpoint[0].last + 2
    return client.State((state.checkpoint[0]._replace(last=last),), (*state.ledger, client.Entry(last, 0))), True


# For each wrong model: words of the guarantee that it breaks, and the number of calls that this takes.
WRONG_QUEUES = {
    "a fence by owner": (release_that_compares("id", "owner"), "newest ticket", 4),
    "a fence by all but the token": (release_that_compares("id", "owner", "attempt", "lease_until"), "newest", 6),
    "a ticket of another job": (release_that_compares("token"), "only through its ticket", 5),
    "a release that has no clock": (
        updating([arg.TICKET], lambda job, ticket: ticket == worker.ticket_of(job), released),
        "while its lease lasts",
        3,
    ),
    "a release by id": (by_operator("leased", released), "only through its ticket", 3),
    "a worker gives up by its name": (
        updating([arg.OWNER], lambda job, owner: job.owner == owner, given_up),
        "only through its ticket",
        3,
    ),
    "the worker's name is in a parameter that is not called owner": (
        updating([arg.OWNER._replace(name="worker_id")], lambda job, name: job.owner == name, given_up),
        "only through its ticket",
        3,
    ),
    "a purge": (by_operator("done", lambda _job: None), "issued twice", 6),
    "a transfer": (by_holder(lambda job: job._replace(owner="w")), "issued twice", 3),
    "a claim repeats a ticket": (altered("claim", with_the_current_ticket), "issued twice", 3),
    "a token is returned": (by_holder(lambda job: released(job, token=job.token - 1)), "never decreases", 3),
    "leased to nobody": (by_holder(lambda job: job._replace(**FREE)), "columns", 3),
    "dead for no reason": (by_operator("pending", lambda job: job._replace(status="dead")), "columns", 2),
    "an endless heartbeat": (by_holder(lambda job: job._replace(lease_until=job.lease_until + 2)), "deadline", 3),
    "a release costs an attempt": (by_holder(lambda job: released(job, attempts=job.attempts + 1)), "budget", 4),
    "a release resets the attempts": (by_holder(lambda job: released(job, attempts=0)), "budget", 4),
    "a claim is free": (altered("claim", with_no_attempt), "budget", 2),
    "a job is skipped": (by_operator("pending", lambda job: job._replace(status="done")), "only the holder", 2),
    "a job is run again": (by_operator("done", released), "done never changes", 3),
    "a pending job is deleted": (by_operator("pending", lambda _job: None), "stays in the queue", 2),
    "a quantity changes": (by_operator("pending", lambda job: job._replace(qty=6)), "its quantity", 2),
    "a redrive without a trace": (altered("redrive", without_audit), "audited", 3),
    "the audit is erased": (Operation(forget_audits, []), "audited", 4),
    "a claim that finds nothing rolls back": (
        altered("claim", lambda before, after, ticket: (after if ticket else before, ticket)),
        "can still end",
        1,
    ),
}
WRONG_RECEIVERS = {
    "a stale checkpoint": (
        altered("apply_event", lambda before, after, result: (before._replace(ledger=after.ledger), result)),
        "the total",
        1,
    ),
    "a gap": (Operation(skip, []), "without gaps", 1),
    "a reset": (Operation(reset, []), "never changed", 2),
    "an ACK alone": (altered("consume_line", lambda before, _after, result: (before, result)), "acknowledged", 1),
    "an ACK for a conflict": (
        altered("consume_line", lambda _, after, got: (after, b"ACK 0\n" if got is client.Error.CONFLICT else got)),
        "acknowledged",
        2,
    ),
}
WRONG_MODELS = WRONG_QUEUES | WRONG_RECEIVERS
RIGHT_QUEUES = {
    "a fence by token": release_that_compares("id", "token"),
    "a release returns its attempt": by_holder(lambda job: released(job, attempts=job.attempts - 1)),
    "a heartbeat": by_holder(lambda job: job._replace(lease_until=job.deadline)),
    "a heartbeat with a new token": by_holder(lambda job: job._replace(token=job.token + 1)),
    "a cancel": by_operator("leased", given_up),
    "a later deadline": by_operator("leased", lambda job: job._replace(deadline=job.deadline + 1)),
    "a sweeper": updating([arg.NOW], lambda job, now_ms: job.lease_until and job.lease_until <= now_ms, released),
}


def counterexample(scope, operation, monkeypatch):
    monkeypatch.setitem(OPERATIONS, operation.name, operation)
    table = {each.name: each for each in (*scope.operations, operation)}
    return checker.check(replace(scope, operations=list(table.values()))).counterexample


@pytest.mark.parametrize("name", WRONG_MODELS)
def test_a_wrong_model_breaks_a_guarantee(monkeypatch, name):
    operation, words, length = WRONG_MODELS[name]
    scope = checker.several_jobs() if name in WRONG_QUEUES else checker.events()
    calls = counterexample(scope, operation, monkeypatch)
    assert len(calls) == length
    history = arg.History(scope.empty)
    for call in calls:  # as a kept test makes them
        step = Transition(history, Call.of(call.operation, made_at=call.made_at, **call.by_name()))
        history = step.next_history()
    assert words in find_breach(step).guarantee


@pytest.mark.parametrize("sentence", QUEUE_GUARANTEES | RECEIVER_GUARANTEES)
def test_each_guarantee_has_a_wrong_model(sentence):
    assert any(words in sentence for _, words, _ in WRONG_MODELS.values())


@pytest.mark.slow
@pytest.mark.parametrize("name", RIGHT_QUEUES)
def test_a_correct_operation_breaks_no_guarantee(monkeypatch, name):
    assert counterexample(checker.several_jobs(), RIGHT_QUEUES[name], monkeypatch) == []


@pytest.mark.slow
def test_correct_operations_break_no_guarantee_in_long_random_sequences(monkeypatch):
    """These have forged tickets, an operator's SQL, and a clock that goes back. No seed may give a false alarm."""
    random = Random(0)
    for added in RIGHT_QUEUES.values():
        monkeypatch.setitem(OPERATIONS, added.name, added)
        for _ in range(200):
            history = arg.History(worker.State())
            for _ in range(30):
                operation = random.choice([each for each in (*QUEUE, added) if each.is_worth_trying(history)])
                step = Transition(history, Call.pick(operation, history, random.choice))
                assert find_breach(step) is None
                history = step.next_history()


def test_the_report_says_so_if_only_the_model_is_wrong(monkeypatch):
    calls = counterexample(checker.one_job(), altered("redrive", without_audit), monkeypatch)
    with pytest.raises(Violation, match=r"worker\.py differs from the model in call 3: rows\.redrives has a length"):
        check_calls(Worker, Worker.shipped().load(), calls)


def test_the_state_machine_checks_the_guarantees(monkeypatch):
    monkeypatch.setitem(QUEUE_GUARANTEES, "nothing is written", lambda step: ["writes"] * step.changes_state)
    with pytest.raises(Violation, match=r"enqueue\(\) breaks the guarantee that nothing is written"):
        run_machine(LeaseQueueMachine, Worker.shipped().load())


def test_the_engine_checks_the_guarantees(monkeypatch):
    operations = operations_of_engine.OPERATIONS
    monkeypatch.setitem(operations, "redrive", altered("redrive", without_audit, operations))
    with pytest.raises(InvariantViolated, match="each redrive is audited"):
        StateSpace(Queue())


def test_the_manual_shows_the_explored_transitions_and_the_guarantees():
    manual = (PROJECT_ROOT / "docs/lease-queue.md").read_text()
    shown = re.search(r"^```mermaid\n.*?^```\n\n.*?(?=\n\n)", manual, re.MULTILINE | re.DOTALL)[0]
    assert shown == diagram.markdown(checker.one_job()), "paste the output of `python -m model.diagram`"
