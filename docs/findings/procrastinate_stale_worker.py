"""procrastinate 3.10.0: a stalled worker that resumes marks the job of its successor as failed.

What happens:
    A worker stalls, and its job is retried as the documentation recommends. While a second worker runs the job, the
    first one resumes, and its attempt raises. The second attempt succeeds, but the job stays `failed`.

Cause:
    `procrastinate_finish_job_v1` checks only that the job is `todo` or `doing`, and not which worker holds it.

Reproduction:
    Pass the URL of an empty database. Each worker stops itself with SIGSTOP within the job.

Suggested fix:
    Finish or retry a job only if its `worker_id` and `attempts` are still those of the fetch.
"""

import asyncio
import os
import signal
import subprocess
import sys
import time

import procrastinate

app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=sys.argv[1]))


@app.task(name="send_email")
async def send_email():
    os.kill(os.getpid(), signal.SIGSTOP)
    if sys.argv[2] == "first":
        raise ConnectionError("the connection timed out during the pause")
    print("the second worker sent the email", flush=True)


def start_worker(name):
    worker = subprocess.Popen([sys.executable, __file__, sys.argv[1], name], stderr=subprocess.DEVNULL)
    os.waitpid(worker.pid, os.WUNTRACED)
    return worker


async def main():
    async with app.open_async():
        await app.schema_manager.apply_schema_async()
        job_id = await send_email.defer_async()
        first = start_worker("first")
        time.sleep(31)  # the default timeout of a heartbeat is 30 s
        for job in await app.job_manager.get_stalled_jobs():
            await app.job_manager.retry_job(job)
        second = start_worker("second")
        for worker in (first, second):
            worker.send_signal(signal.SIGCONT)
            worker.wait()
        print(await app.job_manager.get_job_status_async(job_id))  # Status.FAILED


if sys.argv[2:]:
    app.run_worker(wait=False)
else:
    asyncio.run(main())
