"""dbos 3.9: its SQLite system database. Workflows with steps are enqueued, started, recovered and finished."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from dbos import DBOSClient, _error, _sys_db
from dbos._utils import generate_uuid
from sqlalchemy import event

from fencepost import Call, LeaseQueue

_sys_db.retriable_sqlite_exception = lambda _: False  # otherwise, a call retries forever on a locked database


class Workflows(LeaseQueue):
    def actions(self, state: Any) -> Iterator[Call]:
        yield from (*super().actions(state), *(Call("step", (ticket,)) for ticket, _ in state.tickets))

    def step(self, state: Any, ticket: Any) -> tuple[Any, object]:
        return state, self._held(state, ticket) is not None


MODEL = Workflows(lease_s=None, misses=True)


def open(path: str) -> DBOSClient:
    client = DBOSClient(system_database_url=f"sqlite:///{path}", lazy=True)
    event.listen(client._sys_db.engine, "connect", lambda con, _: con.execute("PRAGMA busy_timeout = 0"))
    client._sys_db.run_migrations()
    client.queue = client.register_queue("queue", worker_concurrency=1, on_conflict="never_update")
    client.close = client.destroy
    return client


def put(client: DBOSClient, job: str) -> None:
    client.enqueue({"queue_name": "queue", "workflow_name": "work", "workflow_id": f"{job} {generate_uuid()}"})


def claim(client: DBOSClient) -> tuple[str, Any] | None:
    owner = generate_uuid()
    started, _ = client._sys_db.start_queued_workflows(client.queue, owner, "1", None, owner_xid=owner)
    return (started[0].split()[0], (started[0], owner)) if started else None


def ack(client: DBOSClient, ticket: tuple[str, str]) -> bool:
    return client._sys_db.update_workflow_outcome(ticket[0], "SUCCESS", output="", owner_xid=ticket[1])


def nack(client: DBOSClient, ticket: tuple[str, str]) -> bool:
    return client._sys_db.reenqueue_for_recovery(ticket[0], [ticket[1]], "queue")


def step(client: DBOSClient, ticket: tuple[str, str]) -> bool:
    names = "started_at_epoch_ms", "output", "error", "serialization", "child_workflow_id"
    result = {"workflow_uuid": ticket[0], "function_id": hash(generate_uuid()) % 2**30, "function_name": "step"}
    with suppress(_error.DBOSWorkflowConflictIDError):
        client._sys_db.record_operation_result(dict.fromkeys(names) | result, owner_xid=ticket[1])
        return True
    return False
