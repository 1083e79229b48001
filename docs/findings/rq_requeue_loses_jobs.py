"""rq 3.1.0: a failed job is lost if the process is killed while requeuing it.

What happens:
    The job ends up in no queue and no registry.

Cause:
    `FailedJobRegistry.requeue` removes the job from the registry with one command, and adds it to the queue with later
    ones. A kill between them loses the job.

Reproduction:
    This script creates 300 failed jobs, kills processes at random times while they requeue them, and counts the jobs
    that reach the queue. Pass the URL of an empty Redis database as the argument.

Suggested fix:
    Execute the ZREM in the pipeline that enqueues the job.

Related:
    #1955 mentions this.
"""

import logging
import multiprocessing
import random
import sys
import time

from redis import Redis
from rq import Queue, SimpleWorker

JOBS = 300


def requeue(url):
    registry = Queue(connection=Redis.from_url(url)).failed_job_registry
    for job in registry.get_job_ids():
        registry.requeue(job)


if __name__ == "__main__":
    logging.disable()
    queue = Queue(connection=Redis.from_url(sys.argv[1]))
    for _ in range(JOBS):
        queue.enqueue("math.sqrt", -1)
    SimpleWorker([queue], connection=queue.connection).work(burst=True)  # every job fails
    killed = 0
    while queue.failed_job_registry.get_job_ids():
        process = multiprocessing.Process(target=requeue, args=[sys.argv[1]])
        process.start()
        time.sleep(random.uniform(0.01, 0.03))
        process.kill()
        process.join()
        killed += 1
    print(f"killed {killed} processes; {len(queue.job_ids)} of {JOBS} jobs remain")
