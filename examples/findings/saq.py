"""saq 0.26: the Redis queue. Every job must stay in one of its lists, whatever happens to the processes."""

from collections.abc import Iterator

from saq.job import Status
from saq.queue.redis import RedisQueue
from saq.utils import now

from fencepost import Call, Model

STORAGE = "redis"
State = tuple[str, ...]


class JobStatuses(Model):
    """Workers start jobs and die. A sweep requeues the jobs that have exceeded their timeout."""

    empty: State = ()

    def actions(self, state: State) -> Iterator[Call]:
        if len(state) < 2:
            yield Call("put")
        yield from [Call("start")] if "queued" in state else []
        yield from [Call("wait", (100,)), Call("sweep")] if "active" in state or "late" in state else []

    def put(self, state: State) -> tuple[State, None]:
        return tuple(sorted((*state, "queued"))), None

    def start(self, state: State) -> tuple[State, None]:
        waiting, rest = state.count("queued"), [job for job in state if job != "queued"]
        return tuple(sorted((*rest, *["active"] * (waiting > 0), *["queued"] * (waiting - 1)))), None

    def wait(self, state: State, _seconds: int) -> tuple[State, None]:
        return tuple(sorted("late" if job == "active" else job for job in state)), None

    def sweep(self, state: State) -> tuple[State, None]:
        return tuple(sorted("queued" if job == "late" else job for job in state)), None

    def view(self, state: State) -> int:
        return len(state)


MODEL = JobStatuses()


async def open(url: str) -> RedisQueue:
    return RedisQueue.from_url(url)


async def close(q: RedisQueue) -> None:
    await q.disconnect()


async def put(q: RedisQueue) -> None:
    await q.enqueue("work", retries=9)


async def start(q: RedisQueue) -> None:
    if job := await q.dequeue(0.01):
        job.attempts += 1
        job.started = now()
        await job.update(status=Status.ACTIVE)


async def sweep(q: RedisQueue) -> None:
    await q.sweep(lock=1, abort=0.01)


async def observe(url: str) -> int:
    q = await open(url)
    lists = await q.redis.lrange(q._queued, 0, -1), await q.redis.lrange(q._active, 0, -1)
    return len({*lists[0], *lists[1], *await q.redis.zrange(q._incomplete, 0, -1)})
