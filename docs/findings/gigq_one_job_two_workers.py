"""gigq 0.5.1: two workers that reclaim timed-out jobs can run the same job concurrently.

What happens:
    A job that was left behind by a dead worker runs in two workers at once. The README says that only one worker runs a
    given job at a time.

Cause:
    `_check_for_timeouts` selects the timed-out jobs and then resets each one with `UPDATE ... WHERE id = ?`. If another
    worker has restarted one of them in between, the job is reset while it is running.

Reproduction:
    This script kills six workers in the middle of their jobs, waits for the timeout, and starts two workers at once. It
    checks a log for overlapping runs of the same job.

Suggested fix:
    Add `AND started_at = ?` to the UPDATE, with the value that was selected.
"""

import logging
import multiprocessing as mp
import os
import signal
import sys
import tempfile
import time

from gigq import Job, JobQueue, Worker


def work(number, log, kill_marker):
    if os.path.exists(kill_marker):
        os.kill(os.getpid(), signal.SIGKILL)  # the first worker dies in the middle of the job
    with open(log, "a") as f:
        f.write(f"begin {number} {os.getpid()}\n")
    time.sleep(0.2)  # far less than the timeout of 1 s
    with open(log, "a") as f:
        f.write(f"end {number} {os.getpid()}\n")


def process_one(db):
    Worker(db).process_one()


def process_all(db, start):
    worker = Worker(db)
    start.wait()
    while worker.process_one():
        pass


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    for attempt in range(1, 21):
        directory = tempfile.mkdtemp()
        db, log, kill_marker = f"{directory}/jobs.db", f"{directory}/log", f"{directory}/die"
        open(kill_marker, "w").close()
        open(log, "w").close()
        queue = JobQueue(db)
        for n in range(6):
            queue.submit(
                Job(name=str(n), function=work, params={"number": n, "log": log, "kill_marker": kill_marker}, timeout=1)
            )
        queue.close()
        for _ in range(6):
            process = mp.Process(target=process_one, args=(db,))
            process.start()
            process.join()
        os.remove(kill_marker)
        time.sleep(1.2)
        start = mp.Barrier(2)
        workers = [mp.Process(target=process_all, args=(db, start)) for _ in range(2)]
        for process in workers:
            process.start()
        for process in workers:
            process.join()
        running = {}
        for line in open(log):
            event, n, pid = line.split()
            if event == "begin":
                if n in running:
                    sys.exit(f"attempt {attempt}: job {n} ran concurrently in processes {running[n]} and {pid}")
                running[n] = pid
            elif running.get(n) == pid:
                del running[n]
    print("not reproduced in 20 attempts")
