"""The state is `retries_left`, then `number_of_retries`, then the keys of `meta` and the items of the argument."""

import redis
import rq
from harness import MODE, URL, kill_process, log

queue = rq.Queue(connection=redis.Redis.from_url(URL), is_async=MODE == "worker")
CASES = {"error": 0, "error_retry": 4, "error_gives_up": 2, "returns_retry": 0, "killed": 0, "killed_retry": 2}


def run(name, items):
    job = rq.get_current_job()
    counters = f"{job.retries_left or 0}/{getattr(job, 'number_of_retries', 0) or 0}"
    is_first = log(name, job.id, "".join([counters, *job.meta, *items]))
    items.append("x")
    job.meta["s"] = "saved"
    job.save_meta()
    job.meta["u"] = "unsaved"
    if name == "error_gives_up":
        job.retries_left = 0
    if name.startswith("error"):
        raise KeyError
    if name.startswith("killed") and is_first:
        kill_process()
    return rq.Retry(max=2) if name == "returns_retry" else None


def enqueue(name):
    queue.enqueue(run, name, [], retry=rq.Retry(max=CASES[name]) if CASES[name] else None)


run_in_test = enqueue


def work():
    for name in CASES:
        enqueue(name)
    worker = rq.Worker([queue], connection=queue.connection)
    worker.unsubscribe = lambda: None  # it can wait a minute for the thread that listens for commands
    worker.work(burst=True)
