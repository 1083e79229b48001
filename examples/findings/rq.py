"""rq 3.1: jobs are enqueued, fail and are requeued. Every job must always be in a queue or a registry."""

from collections.abc import Iterator
from contextlib import suppress

from redis import Redis
from rq import Queue, SimpleWorker
from rq.exceptions import InvalidJobOperation
from rq.timeouts import TimerDeathPenalty

from fencepost import Call, Model

State = tuple[int, int]


class JobCounts(Model):
    """The state is the number of queued jobs and the number of failed jobs."""

    empty: State = (0, 0)

    def actions(self, state: State) -> Iterator[Call]:
        if sum(state) < 2:
            yield Call("put")
        yield from (Call(name) for name, jobs in zip(("fail", "requeue"), state, strict=True) if jobs)

    def put(self, state: State) -> tuple[State, None]:
        return (state[0] + 1, state[1]), None

    def fail(self, state: State) -> tuple[State, None]:
        return (state[0] - 1, state[1] + 1), None

    def requeue(self, state: State) -> tuple[State, None]:
        return (state[0] + 1, state[1] - 1), None

    def view(self, state: State) -> int:
        return sum(state)


MODEL = JobCounts()


def open(url: str) -> Queue:
    return Queue(connection=Redis.from_url(url))


def close(q: Queue) -> None:
    q.connection.close()


def put(q: Queue) -> None:
    q.enqueue("math.sqrt", -1)


def fail(q: Queue) -> None:
    worker = SimpleWorker([q], connection=q.connection)
    worker.death_penalty_class = TimerDeathPenalty
    if found := Queue.dequeue_any([q], None, q.connection):
        worker.perform_job(found[0], q, worker.prepare_execution(found[0]))


def requeue(q: Queue) -> None:
    for job in q.failed_job_registry.get_job_ids()[:1]:
        with suppress(InvalidJobOperation):  # another client has already requeued the job
            q.failed_job_registry.requeue(job)


def observe(url: str) -> int:
    q = open(url)
    taken = q.connection.lrange(q.intermediate_queue_key, 0, -1)
    registries = q.started_job_registry.get_job_ids(), q.failed_job_registry.get_job_ids()
    return len({*q.job_ids, *(job.decode() for job in taken), *registries[0], *registries[1]})
