"""arq 0.28.0: a stalled worker that resumes replaces the result of a job that has succeeded with "job expired".

What happens:
    A worker stalls for longer than the job's timeout, and a second worker completes the job. The first one resumes, and
    its attempt raises `Retry`. The job's result, which a client may already have read, then becomes a failure.

Cause:
    `finish_job` schedules the retry with ZINCRBY, which puts the id back into the queue although the job is gone. The
    next poll finds no job for that id, and stores a failure under it.

Reproduction:
    Pass the URL of an empty Redis server. The first worker stops itself with SIGSTOP within the job.

Suggested fix:
    Schedule the retry with `ZADD XX INCR`, and store the result of an expired job only if there is none.
"""

import asyncio
import os
import signal
import subprocess
import sys

from arq import Retry, create_pool
from arq.connections import RedisSettings
from arq.worker import run_worker

SETTINGS = RedisSettings.from_dsn(sys.argv[1])


async def send_email(_context):
    if sys.argv[2] == "first":
        os.kill(os.getpid(), signal.SIGSTOP)
        raise Retry(defer=1)
    return "sent"


def start_worker(name):
    return subprocess.Popen([sys.executable, __file__, sys.argv[1], name], stderr=subprocess.DEVNULL)


async def main():
    pool = await create_pool(SETTINGS)
    job = await pool.enqueue_job("send_email")
    first = start_worker("first")
    os.waitpid(first.pid, os.WUNTRACED)
    start_worker("second").wait()  # it starts the job after its timeout and ten more seconds
    print((await job.result_info()).result)  # sent
    first.send_signal(signal.SIGCONT)
    await asyncio.sleep(3)
    first.terminate()
    print((await job.result_info()).result)  # job expired


if sys.argv[2:]:
    run_worker({"functions": [send_email], "redis_settings": SETTINGS}, job_timeout=1, burst=sys.argv[2] == "second")
else:
    asyncio.run(main())
