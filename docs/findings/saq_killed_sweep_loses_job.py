"""saq 0.26.4: on Redis, a stuck job is lost if the process that sweeps it is stopped.

What happens:
    If a worker dies, and the process that sweeps its job is then stopped too, the job is in no list and never runs
    again.

Cause:
    `Queue.sweep` removes a stuck job from all lists (`abort`), waits up to 5 s for the dead worker to respond, and only
    then requeues the job (`retry`).

Reproduction:
    This script kills a worker while it runs a job, and kills the sweeping process during that wait. It then prints the
    size of each list, and sweeps again. Pass the URL of an empty Redis database as the argument.

Suggested fix:
    Keep the job in `incomplete` until `retry` has requeued it.
"""

import asyncio
import multiprocessing
import sys

from saq import Queue, Worker


async def work(context):
    await asyncio.sleep(60)


def worker(url):
    asyncio.run(Worker(Queue.from_url(url), [work], timers={"sweep": 1}).start())


def sweep(url):
    asyncio.run(Queue.from_url(url).sweep())


async def kill_when(condition, target, url):
    process = multiprocessing.Process(target=target, args=[url])
    process.start()
    while not await condition():
        await asyncio.sleep(0.01)
    process.kill()
    process.join()


async def main(url):
    queue = Queue.from_url(url)
    job = await queue.enqueue("work", timeout=1, retries=9)

    async def is_active():
        return (await queue.job(job.key)).status == "active"

    async def is_swept():
        return not await queue.count("active")

    await kill_when(is_active, worker, url)
    await asyncio.sleep(2.5)  # let the job exceed its timeout
    await kill_when(is_swept, sweep, url)
    await asyncio.sleep(1)
    print("queued, active, incomplete:", [await queue.count(kind) for kind in ("queued", "active", "incomplete")])
    print(
        "a later sweep finds", await queue.sweep(lock=1), "and the job's status is", (await queue.job(job.key)).status
    )
    await queue.disconnect()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
