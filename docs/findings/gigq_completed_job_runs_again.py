"""gigq 0.5.1: a late failure from a stale worker makes a completed job run again.

What happens:
    When a job exceeds its timeout, a second worker reruns and completes it. If the first worker then fails, the
    completed job goes back to pending and runs once more.

Cause:
    The first worker's `UPDATE jobs ... WHERE id = ?` does not check that the worker still owns the job.

Reproduction:
    In this script, worker A exceeds the timeout and fails after worker B has completed the job. The script prints the
    job's status after each step.

Suggested fix:
    Add `AND worker_id = ? AND status = 'running'` to the UPDATE statements that a worker executes at the end of a job.
"""

import logging
import multiprocessing as mp
import os
import tempfile
import time

from gigq import Job, JobQueue, Worker


def work(log):
    with open(log, "a") as f:
        f.write("x")
    run = os.path.getsize(log)
    if run == 1:
        time.sleep(2)
        raise ConnectionError("the stale worker fails")
    return f"result of run {run}"


def process_one(db):
    Worker(db).process_one()


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    directory = tempfile.mkdtemp()
    db, log = f"{directory}/jobs.db", f"{directory}/log"
    queue = JobQueue(db)
    job = queue.submit(Job(name="j", function=work, params={"log": log}, timeout=1))
    worker_a = mp.Process(target=process_one, args=(db,))
    worker_a.start()
    time.sleep(1.3)
    process_one(db)  # worker B
    print("after B completes:", queue.get_status(job)["status"], queue.get_status(job)["result"])
    worker_a.join()
    print("after A fails:    ", queue.get_status(job)["status"], queue.get_status(job)["result"])
    print("B polls again:", Worker(db).process_one(), "- total runs:", os.path.getsize(log))
