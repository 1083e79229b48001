"""rq 3.1.0: a job never runs if SIGTERM arrives just after the worker dequeues it.

What happens:
    The job stays in the intermediate list. It is later removed from that list, and never runs.

Cause:
    If SIGTERM arrives just after the worker has moved a job to the intermediate list, the worker exits without starting
    the job or returning it to its queue.

Reproduction:
    This script sends SIGTERM right after BLMOVE returns, as can happen during a deployment. It then runs a second
    worker, and prints the intermediate list. Pass the URL of a Redis database as the argument. WARNING: the script
    deletes all keys in that database.

Suggested fix:
    Before the worker exits, push any job that it has not started back onto its queue.

Related:
    #2236 discusses this.
"""

import os
import signal
import sys

import redis
import rq

url = sys.argv[1]
con = redis.Redis.from_url(url)
con.flushdb()
rq.Queue(connection=con).enqueue(print, "job ran")


def run_worker(interrupted):
    if os.fork() == 0:
        worker_con = redis.Redis.from_url(url)
        if interrupted:  # send SIGTERM, as Kubernetes does during a deployment
            blmove = worker_con.blmove

            def blmove_then_sigterm(*args, **kwargs):
                job = blmove(*args, **kwargs)
                os.kill(os.getpid(), signal.SIGTERM)
                return job

            worker_con.blmove = blmove_then_sigterm
        rq.Worker(["default"], connection=worker_con).work(burst=not interrupted)
        os._exit(0)
    print("the worker exited with status", os.waitstatus_to_exitcode(os.wait()[1]))


run_worker(interrupted=True)
run_worker(interrupted=False)  # a new worker finds nothing to do
print(con.lrange("rq:queue:default:intermediate", 0, -1))  # the job is stranded here
