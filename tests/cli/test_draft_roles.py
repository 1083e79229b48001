"""How ``fencepost try`` recognizes a lease queue, and which calls it proposes. Nothing here makes a call."""

import runpy
from types import ModuleType

import pytest

from fencepost.base.errors import ConfigError
from fencepost.cli.drafts.lease_queues import QueueDraft
from fencepost.cli.drafts.roles import calls_for, drafts_with_openers, is_surely_lease_queue, may_be_lease_queue
from fencepost.model.queues.roles import ACK, CLAIM, EXTEND, NACK, PUT, ROLES, SWEEP

pytestmark = pytest.mark.unit

PARTS = {"": "", ".body": "body", ".id": "id", ".token": "token"}


def draft_of(name, *signatures, constructor="path"):
    """Return the first draft for a class with these methods."""
    lines = ["from datetime import timedelta", f"class {name}:", f"    def __init__(self, {constructor}): pass"]
    lines += [f"    def {signature.replace('(', '(self, ', 1)}: pass" for signature in signatures]
    namespace = {"__name__": "shop"}
    exec("\n".join(lines), namespace)  # noqa: S102 - the test's own text
    return next(drafts_with_openers(namespace[name]))


@pytest.mark.parametrize(
    ("name", "signatures", "is_tried", "is_sure"),
    [
        ("Jobs", ["enqueue(payload)", "claim(worker)", "complete(job)"], True, True),
        ("Inbox", ["put(item)", "get()", "ack(id)"], True, True),
        ("SimpleMQ", ["sendMessage(body)", "receiveMessage(vt)", "deleteMessage(id)"], True, True),
        ("WorkQueue", ["add(item)", "reserve(pool)", "done(item)"], True, True),
        ("Queue", ["put(item)", "pop()", "remove(id)"], True, False),
        ("Requests", ["add(text)", "get_next()", "complete(id)"], True, False),
        ("Todos", ["add(text)", "get_next()", "complete(id)"], True, False),
        ("Queue", ["put(item)", "get(block=True)", "task_done()"], False, False),
        ("Cache", ["put(key, value)", "get(key)", "delete(key)", "touch(key)"], False, False),
        ("Coupons", ["add(code)", "claim(code)", "complete(code)"], False, False),
    ],
)
def test_names_decide_only_if_there_are_two_signs_of_a_queue(name, signatures, is_tried, is_sure):
    draft = draft_of(name, *signatures)
    assert (may_be_lease_queue(draft), is_surely_lease_queue(draft)) == (is_tried, is_sure)


@pytest.mark.parametrize(
    ("role", "signature", "call"),
    [
        (PUT, "enqueue(kind: str, payload, priority=0)", "enqueue('a', job)"),
        (PUT, "send(queue_name, message)", "send('jobs', job)"),
        (PUT, "send(**options)", "send(...)"),
        (CLAIM, "claim(worker_id, lease_ms, now)", "claim('w', 30000, time.time())"),
        (
            CLAIM,
            "take(*, lease: timedelta, block=True)",
            "take(lease=datetime.timedelta(seconds=30), block=False)",
        ),
        (ACK, "ack(lease)", "ack(ticket)"),
        (ACK, "ack(item=None)", "ack(item=ticket)"),
        (ACK, "done(job_id, lease_token=None, note='')", "done(ticket.id, lease_token=ticket.token)"),
        (ACK, "finish(job, outcome)", "finish(ticket, ticket.id)"),
        (NACK, "fail(job_id, error)", "fail(ticket.id, 'text')"),
        (NACK, "set_vt(id, vt)", "set_vt(ticket.id, 0)"),
        (EXTEND, "set_vt(id, vt)", "set_vt(ticket.id, 30)"),
        (SWEEP, "retry_expired(seconds)", "retry_expired(30)"),
    ],
)
def test_the_first_call_has_the_arguments_that_the_names_suggest(role, signature, call):
    parts = {} if role in (PUT, CLAIM, SWEEP) else PARTS
    assert next(calls_for(role, draft_of("Jobs", signature), parts)) == f"queue.{call}"


def test_a_claim_never_gets_a_timeout_of_zero():
    calls = calls_for(CLAIM, draft_of("Jobs", "dequeue(timeout=0)"), {})
    assert list(calls) == ["queue.dequeue()", "queue.dequeue(timeout=1)"]


def test_a_claim_may_be_assigned_in_the_constructor():
    class Jobs:
        def __init__(self, path, **options):
            self.lease = options.get("lease")
            self.pop = lambda: path

    assert list(calls_for(CLAIM, next(drafts_with_openers(Jobs)), {})) == ["queue.pop()"]


def test_a_flag_that_creates_the_tables_is_set_only_in_the_setup():
    draft = draft_of("Jobs", constructor="path, create_table=False")
    assert draft.setup.endswith("    Jobs(path, create_table=True)")
    assert draft.opener.endswith("    return Jobs(path)")


def test_a_module_is_opened_with_its_own_function():
    module = ModuleType("shop")
    source = "def open_queue(path): pass\ndef enqueue(conn, job): pass\ndef claim(conn): pass"
    exec(source, vars(module))  # noqa: S102 - the test's own text
    assert next(drafts_with_openers(module)).opener == "def open(path):\n    return shop.open_queue(path)"


def test_the_template_explains_each_role_and_cannot_run(tmp_path):
    base = draft_of("Jobs", "enqueue(payload)", "claim()", "complete(job)")
    path = tmp_path / "check_jobs.py"
    source = QueueDraft(base).unfinished(ConfigError("no table")).source(path)
    path.write_text(source)
    assert source.count("# TODO: ") == 1 + sum(role.is_required for role in ROLES.values())
    assert [role for role in ROLES.values() if role.contract not in source.replace("\n# ", " ")] == []
    assert "\nMODEL = QueueGuarantees()\n" in source
    assert "# def ack(queue, ticket):\n#     return queue.complete(ticket)\n" in source
    assert "# def sweep(queue):\n#     queue.requeue_expired()\n" in source
    with pytest.raises(NotImplementedError, match="unfinished draft"):
        runpy.run_path(str(path))
