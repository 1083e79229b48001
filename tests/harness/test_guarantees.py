"""Each guarantee has a wrong model that breaks it, and the model check finds that in the fewest calls."""

import inspect
import re
from dataclasses import replace
from random import Random

import pytest

from chaos.targets import PROJECT_ROOT, Worker
from fencepost.gate.exercises.model import operations as operations_of_fencepost
from fencepost.gate.exercises.worker_model import Queue
from fencepost.model.explore import InvariantViolated, StateSpace
from model import arguments as arg
from model import checker, client, diagram, worker
from model.calls import Call
from model.guarantees import QUEUE_GUARANTEES, RECEIVER_GUARANTEES, find_breach
from model.operations import COMMITTED, OPERATIONS, QUEUE, Caller, Operation
from model.transitions import Transition
from stateful_tests import test_worker
from stateful_tests.execution.database import Program
from stateful_tests.execution.sequences import Violation, check_calls
from stateful_tests.machine import Tally

FREE = {"owner": None, "lease_until": None}
HOOKS = {"after-commit": COMMITTED}
ANYTHING = (*worker.Job._fields, *worker.State._fields)


def declared(model, arguments, caller=Caller.WORKER, **others):
    """Return an operation that may write anything, so that the other guarantees must find its mistakes."""
    return Operation(model, arguments, caller=caller, writes=ANYTHING, **others)


def updating(arguments, condition, change, caller=Caller.WORKER):
    """Return an operation that changes each job that meets the condition. A change to None removes the job."""

    def added(state, *values):
        jobs = [change(job) if condition(job, *values) else job for job in state.jobs]
        return state._replace(jobs=tuple(filter(None, jobs))), True

    return declared(added, arguments, caller)


def holds(job, ticket, now_ms):
    return ticket == worker.ticket_of(job) and now_ms < job.lease_until


def released(job, **columns):
    return job._replace(status="pending", **FREE, **columns)


def given_up(job, reason="canceled"):
    return job._replace(status="dead", reason=reason, **FREE)


def by_holder(change):
    return updating([arg.TICKET, arg.NOW], holds, change)


def by_operator(status, change):
    return updating([arg.JOB_ID], lambda job, job_id: (job.id, job.status) == (job_id, status), change, Caller.OPERATOR)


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


def sweeper(change, count=len):
    """Return an operation that changes each job whose lease has expired, and returns a number."""

    def added(state, now_ms):
        expired = [job for job in state.jobs if job.lease_until and job.lease_until <= now_ms]
        jobs = tuple(change(job) if job in expired else job for job in state.jobs)
        return state._replace(jobs=jobs), count(expired)

    return declared(added, [arg.NOW], Caller.OPERATOR, hooks=HOOKS)


def batch(answer=lambda results: results, forge=lambda _state, ticket: ticket):
    """Return an operation that finishes a list of tickets."""

    def added(state, tickets, now_ms):
        results = []
        for ticket in tickets:
            state, status = worker.finish(state, forge(state, ticket), "ok", now_ms, 0)
            results.append(status)
        return state, answer(results)

    return declared(added, [arg.TICKET_LIST, arg.NOW], hooks=HOOKS)


def all_or_nothing(state, tickets, now_ms):
    after, results = batch().model(state, tickets, now_ms)
    return (after, True) if results and all(results) else (state, False)


def the_current_one(state, ticket):
    return next((worker.ticket_of(job) for job in state.jobs if job.id == ticket.id and job.owner), ticket)


def claim_of_two(answer=lambda tickets: tickets):
    def added(state, owner, now_ms, lease_ms):
        state, first = worker.claim(state, owner, now_ms, lease_ms)
        state, second = worker.claim(state, owner, now_ms, lease_ms)
        return state, answer([ticket for ticket in (first, second) if ticket])

    return declared(added, [arg.OWNER, arg.NOW, arg.LEASE], hooks=HOOKS)


def claim_by_id(prepare=lambda job: job):
    def added(state, job_id, owner, now_ms, lease_ms):
        for job in state.jobs:
            after, ticket = worker.claim(state._replace(jobs=(prepare(job),)), owner, now_ms, lease_ms)
            if ticket and job.id == job_id:
                return worker._update(state, after.jobs[0]), ticket
        return state, None

    return declared(added, [arg.JOB_ID, arg.OWNER, arg.NOW, arg.LEASE], hooks=HOOKS)


def heartbeat(is_needed, answer):
    """Return an operation that makes a lease last for a duration from now."""

    def added(state, ticket, now_ms, lease_ms):
        for job in state.jobs:
            extended = job._replace(lease_until=min(now_ms + lease_ms, job.deadline))
            if holds(job, ticket, now_ms) and now_ms < job.deadline and is_needed(job, extended):
                return worker._update(state, extended), answer(extended)
        return state, None

    return declared(added, [arg.TICKET, arg.NOW, arg.LEASE], hooks=HOOKS)


def enqueue_later(state, job_id, qty, now_ms, ttl_ms, delay_ms):
    return worker.enqueue(state, job_id, qty, now_ms + delay_ms, ttl_ms, 2)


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
    "a release costs an attempt": (by_holder(lambda job: released(job, attempts=job.attempts + 1)), "budget", 3),
    "a release resets the attempts": (by_holder(lambda job: released(job, attempts=0)), "budget", 4),
    "a release returns its attempt, and does not declare that": (
        replace(by_holder(lambda job: released(job, attempts=job.attempts - 1)), writes=("status", *FREE)),
        "budget",
        3,
    ),
    "a release sets a reason, and does not declare that": (
        replace(by_holder(lambda job: released(job, reason="retry")), writes=("status", *FREE)),
        "its operation declares",
        3,
    ),
    "a heartbeat ignores its duration": (
        updating(
            [arg.TICKET, arg.NOW, arg.LEASE._replace(name="seconds")],
            lambda job, ticket, now_ms, _duration: holds(job, ticket, now_ms),
            lambda job: job._replace(lease_until=job.deadline),
        ),
        "stores the values",
        3,
    ),
    "a claim is free": (altered("claim", with_no_attempt), "budget", 2),
    "a job is skipped": (by_operator("pending", lambda job: job._replace(status="done")), "only the holder", 2),
    "a job is run again": (by_operator("done", released), "done never changes", 3),
    "a pending job is deleted": (by_operator("pending", lambda _job: None), "stays in the queue", 2),
    "a quantity changes": (by_operator("pending", lambda job: job._replace(qty=6)), "its quantity", 2),
    "a redrive without a trace": (altered("redrive", without_audit), "audited", 3),
    "the audit is erased": (declared(forget_audits, [], Caller.OPERATOR), "audited", 4),
    "a claim that finds nothing rolls back": (
        altered("claim", lambda before, after, ticket: (after if ticket else before, ticket)),
        "can still end",
        1,
    ),
    "a sweeper gives up at once": (sweeper(lambda job: given_up(job, "exhausted")), "dies only", 3),
    "a sweeper takes a crash for a permanent error": (sweeper(lambda job: given_up(job, "permanent")), "dies only", 3),
    "a sweeper renews the deadline": (sweeper(lambda job: released(job, deadline=9)), "its deadline, its budget", 3),
    "a sweeper counts the attempt again": (sweeper(lambda job: released(job, attempts=2)), "one attempt", 3),
    "a sweeper reports nothing": (sweeper(released, count=lambda _jobs: 0), "refused changes nothing", 3),
    "a sweeper reports one job of two": (sweeper(released, count=lambda jobs: len(jobs[:1])), "true of the rows", 5),
    "a heartbeat moves the deadline": (by_holder(lambda job: job._replace(deadline=9)), "its deadline, its budget", 3),
    "a heartbeat serves only the first lease": (
        heartbeat(lambda old, new: old.token == 1 and new.lease_until > old.lease_until, worker.ticket_of),
        "is not refused",
        4,
    ),
    "a claim by id ignores the backoff": (claim_by_id(lambda job: job._replace(available_at=0)), "before its time", 4),
    "a claim of two returns one ticket": (claim_of_two(lambda tickets: tickets[:1]), "true of the rows", 3),
    "a batch counts its stale tickets": (batch(answer=len), "true of the rows", 3),
    "a batch reports each job as done": (batch(lambda results: ["done"] * len(results)), "true of the rows", 3),
    "a batch looks only at the ids": (batch(forge=the_current_one), "newest ticket", 4),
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
    "a cancel that uses up a token": by_operator("leased", lambda job: given_up(job)._replace(token=job.token + 1)),
    "a later deadline": by_operator("leased", lambda job: job._replace(deadline=job.deadline + 1)),
    "a sweeper": updating(
        [arg.NOW], lambda job, now_ms: job.lease_until and job.lease_until <= now_ms, released, Caller.OPERATOR
    ),
    "a sweeper with a backoff": sweeper(lambda job: released(job, available_at=job.lease_until + 1)),
    "a sweeper that gives up after the last attempt": sweeper(
        lambda job: released(job) if job.attempts < job.max_attempts else given_up(job, "exhausted")
    ),
    "a job is due at once": by_operator("pending", lambda job: job._replace(available_at=0)),
    "a heartbeat that only extends": heartbeat(lambda old, new: new.lease_until > old.lease_until, worker.ticket_of),
    "a heartbeat that may shorten": heartbeat(lambda old, new: new != old, lambda _job: True),
    "a heartbeat that always writes": heartbeat(lambda _old, _new: True, lambda job: job.lease_until),
    "a claim by id": claim_by_id(),
    "a claim that leaves expired leases to the others": claim_by_id(
        lambda job: job if job.status == "pending" else job._replace(status="done")
    ),
    "a claim of two": claim_of_two(),
    "a batch with a result for each ticket": batch(),
    "a batch with a count": batch(lambda results: results.count("done")),
    "a batch that is refused as a whole": declared(all_or_nothing, [arg.TICKET_LIST, arg.NOW], hooks=HOOKS),
    "a delayed job": declared(
        enqueue_later, [arg.NEW_ID, arg.QTY, arg.NOW, arg.TTL, arg.DELAY], Caller.PRODUCER, duplicate=(arg.QTY,)
    ),
}

# Mistakes in the text of model/worker.py, each with words of the guarantee that it breaks.
MISTAKES = [
    ("state._replace(jobs=(*state.jobs, job)), True", "state, True", "true of the rows"),
    ("state._replace(jobs=(*state.jobs, job)), True", "state._replace(jobs=(*state.jobs, job)), False", "refused"),
    ("if job.id == job_id:", "if job.id == job_id and job.status in UNFINISHED:", "has one row"),
    ("False if job.qty == qty else Error.CONFLICT", "job.qty == qty or Error.CONFLICT", "true of the rows"),
    ("False if job.qty == qty else Error.CONFLICT", "False", "true of the rows"),
    ("False if job.qty == qty else Error.CONFLICT", "Error.CONFLICT", "true of the rows"),
    ("return state, (False if", "return _update(state, job._replace(deadline=9)), (False if", "its deadline, its"),
    ("        qty=qty,", "        qty=1,", "stores the values"),
    ("max_attempts=max_attempts,", "max_attempts=3,", "stores the values"),
    ("        available_at=now_ms,\n", "        available_at=now_ms + 1,\n", "stores the values"),
    ("        deadline=now_ms + ttl_ms,", "        deadline=now_ms + ttl_ms - 1,", "stores the values"),
    ("        attempts=0,\n", "        attempts=1,\n", "one attempt"),
    (" and job.available_at <= now_ms", "", "before its time"),
    ("job.available_at <= now_ms", "job.available_at < now_ms", "is due is handed out"),
    ("job.available_at <= now_ms", "job.attempts == 0", "is due is handed out"),
    ("if is_due or _lease_has_expired(job, now_ms):", "if is_due:", "is due is handed out"),
    ("if is_due or _lease", "if is_due and now_ms + lease_ms <= job.deadline or _lease", "is due is handed out"),
    ("state.jobs:\n        is_due", "state.jobs[:1]:\n        is_due", "is due is handed out"),
    ("state.jobs:\n        is_due", "state.jobs[::-1]:\n        is_due", "the oldest first"),
    ("min(now_ms + lease_ms, job.deadline)", "job.deadline", "stores the values"),
    ("job.token + 1, job.attempts + 1", "job.token + 1, job.attempts + 2", "one attempt"),
    ("leased), ticket", "leased), ticket._replace(lease_until=now_ms + lease_ms)", "true of the rows"),
    ("job.attempts >= job.max_attempts):", "job.attempts >= job.max_attempts - 1):", "dies only"),
    ("is_late = job.deadline <= now_ms", "is_late = job.deadline <= now_ms + 1", "dies only"),
    ("is_late = job.deadline <= now_ms", "is_late = job.deadline < now_ms", "can still end"),
    ('"deadline" if is_late else "exhausted"', '"deadline"', "dies only"),
    ("if retry_at >= job.deadline:", "if retry_at + 1 >= job.deadline:", "dies only"),
    ("if retry_at >= job.deadline:", "if retry_at > job.deadline:", "stores the values"),
    ("    if job.attempts >= job.max_attempts:", "    if job.attempts > job.max_attempts:", "stores the values"),
    ('return "dead", "exhausted"', 'return "dead", "permanent"', "dies only"),
    ('return "dead", "permanent"', 'return "pending", "retry"', "stores the values"),
    ('return "pending", "retry"', 'return "done", None', "stores the values"),
    ("available_at = now_ms + delay_ms if", "available_at = now_ms if", "stores the values"),
    ("settled), status", 'settled), "pending"', "true of the rows"),
    ("    return state, False\n", '    return state, "done"\n', "true of the rows"),
    ("ticket == ticket_of(job) and", "ticket == ticket_of(job) and ticket.token == 1 and", "is not refused"),
    ("ticket == ticket_of(job) and", "ticket == ticket_of(job) and job.seq == 1 and", "is not refused"),
    ("now_ms < min(ticket.lease_until,", "now_ms < min(ticket.lease_until - 1,", "is not refused"),
    ("status=status, available_at", "status=status, max_attempts=3, available_at", "its deadline, its budget"),
    ("status=status, avail", 'status=status, attempts=job.attempts - (status == "pending"), avail', "one attempt"),
    ("retry_delay(ticket.attempt, RETRY_BASE_MS, RETRY_CAP_MS, jitter)", "0", "stores the values"),
    ('status="pending", attempts=0, avail', 'status="pending", avail', "one attempt"),
    ('status="pending", attempts=0, avail', 'status="pending", attempts=0, max_attempts=3, avail', "its budget"),
    ("now_ms, deadline=now_ms + ttl_ms, reason", "now_ms, reason", "stores the values"),
    ("job.token, now_ms, note)", "job.token, 0, note)", "stores the values"),
    ('job.status == "dead":', 'job.status == "dead" and not state.redrives:', "can be redriven"),
    ("return state, Error.VALUE_ERROR\n\n\ndef run_once", "return state, True\n\n\ndef run_once", "true of the rows"),
]


def counterexample(scope, operation, monkeypatch):
    monkeypatch.setitem(OPERATIONS, operation.name, operation)
    table = {each.name: each for each in (*scope.operations, operation)}
    return checker.check(replace(scope, operations=list(table.values()))).counterexample


@pytest.mark.slow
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


def model_with(old, new, monkeypatch):
    """Return the operations of an edited ``model/worker.py``. They use the classes of the real one."""
    source = inspect.getsource(worker).partition("# Operations")[2]
    assert source.count(old) == 1
    functions = dict(vars(worker))
    exec(source.replace(old, new), functions)  # noqa: S102 - our own model
    for operation in QUEUE:
        monkeypatch.setitem(OPERATIONS, operation.name, replace(operation, model=functions[operation.name]))
    return [OPERATIONS[operation.name] for operation in QUEUE]


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new", "words"), MISTAKES, ids=[new or f"without {old}" for old, new, _ in MISTAKES])
def test_a_mistake_in_the_model_breaks_a_guarantee(monkeypatch, old, new, words):
    """The guarantee on the responses of ``send`` finds some mistakes of ``finish`` in fewer calls, so it is off."""
    monkeypatch.delitem(QUEUE_GUARANTEES, next(sentence for sentence in QUEUE_GUARANTEES if KNOWN in sentence))
    operations = model_with(old, new, monkeypatch)
    scopes = (replace(scope, operations=operations) for scope in (checker.several_jobs(), checker.one_job()))
    calls = next(filter(None, (checker.check(scope).counterexample for scope in scopes)))
    with pytest.raises(Violation, match=f"breaks the guarantee that .*{words}"):
        check_calls(Worker, Worker.shipped().load(), calls)


KNOWN, UNKNOWN = "done if send returns True", "any other result or error of send"
WRONG_DELIVERIES = [
    ('outcome = "ok"', 'outcome = "permanent"', KNOWN),
    ('outcome = "retry"', 'outcome = "ok"', KNOWN),
    ('outcome = "retry"', 'outcome = "permanent"', KNOWN),
    ('outcome = "permanent"', 'outcome = "retry"', KNOWN),
    ('outcome = "permanent"', 'outcome = "ok"', KNOWN),
    ('outcome = "permanent"', "return state, Error.BAD_ACK", KNOWN),
    ('outcome = "permanent"', 'outcome = "permanent" if ticket.attempt == 1 else "ok"', KNOWN),
    ("if finish_ms < claim_ms:", "if False:", KNOWN),
    ('status or "stale"', '"stale"', KNOWN),
    ("outcome, finish_ms, delay_ms)", "outcome, claim_ms, delay_ms)", KNOWN),
    ("if response is True:", "if response == True:", UNKNOWN),
    ("if response is True:", "if response is True or response is None:", UNKNOWN),
    ('response == "Permanent"', 'response in ("Permanent", False)', UNKNOWN),
    ('response == "Retryable"', 'response in ("Retryable", "KeyError")', UNKNOWN),
    ("return state, Error.KEY_ERROR", "return state, Error.BAD_ACK", UNKNOWN),
    ("return state, Error.BAD_ACK", "return state, None", UNKNOWN),
]


@pytest.mark.parametrize(
    ("old", "new", "words"), WRONG_DELIVERIES, ids=[f"{old} as {new}" for old, new, _ in WRONG_DELIVERIES]
)
def test_a_mistake_about_a_response_of_send_breaks_a_guarantee(monkeypatch, old, new, words):
    model_with(old, new, monkeypatch)
    history = arg.History(worker.State())
    for call in checker.check(checker.deliveries()).counterexample:
        step = Transition(history, call)
        history = step.next_history()
    assert any(words in sentence and any(check(step)) for sentence, check in QUEUE_GUARANTEES.items())


@pytest.mark.parametrize("sentence", QUEUE_GUARANTEES | RECEIVER_GUARANTEES)
def test_each_guarantee_has_a_wrong_model(sentence):
    assert any(words in sentence for _, words, _ in WRONG_MODELS.values()) or any(
        words in sentence for *_, words in (*MISTAKES, *WRONG_DELIVERIES)
    )


@pytest.mark.slow
@pytest.mark.parametrize("name", RIGHT_QUEUES)
def test_a_correct_operation_breaks_no_guarantee(monkeypatch, name):
    assert counterexample(checker.several_jobs(), RIGHT_QUEUES[name], monkeypatch) == []


@pytest.mark.slow
def test_correct_operations_break_no_guarantee_in_long_random_sequences(monkeypatch):
    """These have forged tickets, an operator's SQL, and a clock that goes back. No seed may give a false alarm."""
    random = Random(0)
    for name, added in RIGHT_QUEUES.items():
        monkeypatch.setitem(OPERATIONS, added.name, added)
        for _ in range(200):
            history = arg.History(worker.State())
            for _ in range(30):
                operation = random.choice([each for each in (*QUEUE, added) if each.is_worth_trying(history)])
                step = Transition(history, Call.pick(operation, history, random.choice))
                assert find_breach(step) is None, name
                history = step.next_history()


def test_the_report_says_so_if_only_the_model_is_wrong(monkeypatch):
    calls = counterexample(checker.one_job(), altered("redrive", without_audit), monkeypatch)
    with pytest.raises(Violation, match=r"worker\.py differs from the model in call 3: rows\.redrives has a length"):
        check_calls(Worker, Worker.shipped().load(), calls)


def test_the_state_machine_checks_the_guarantees(monkeypatch):
    monkeypatch.setitem(QUEUE_GUARANTEES, "nothing is written", lambda step: ["writes"] * step.changes_state)
    with pytest.raises(Violation, match=r"enqueue\(\) breaks the guarantee that nothing is written"):
        test_worker.TestLeaseQueue().run_machine(Program.load(Worker.shipped()), Tally())


def test_fencepost_gate_checks_the_guarantees(monkeypatch):
    operations = operations_of_fencepost.OPERATIONS
    monkeypatch.setitem(operations, "redrive", altered("redrive", without_audit, operations))
    with pytest.raises(InvariantViolated, match="each redrive is audited"):
        StateSpace(Queue())


def test_the_manual_shows_the_explored_transitions_and_the_guarantees():
    manual = (PROJECT_ROOT / "docs/lease-queue.md").read_text()
    shown = re.search(r"^```mermaid\n.*?^```\n\n.*?(?=\n\n)", manual, re.MULTILINE | re.DOTALL)[0]
    assert shown == diagram.markdown(checker.one_job()), "paste the output of `python -m model.diagram`"
