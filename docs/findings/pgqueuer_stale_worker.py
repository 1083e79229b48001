"""pgqueuer 1.6.0: a stalled worker that resumes ends the job of its successor, whose success is never logged.

What happens:
    A worker stalls, and a second one picks its job. The first one resumes, and its attempt raises. The second attempt
    succeeds, but the job's last status stays `exception`.

Cause:
    `log_jobs` deletes the job by its id alone, and logs a status only if it has found the row.

Reproduction:
    Pass the URL of an empty database. Each worker stops itself with SIGSTOP within the job.

Suggested fix:
    Delete or update the row only if its `queue_manager_id` is still that of the worker.
"""

import asyncio
import os
import signal
import subprocess
import sys
import time

import asyncpg
from pgqueuer import AsyncpgDriver, PgQueuer, Queries


async def work():
    runner = PgQueuer(AsyncpgDriver(await asyncpg.connect(sys.argv[1])))

    @runner.entrypoint("send_email")
    async def send_email(job):
        os.kill(os.getpid(), signal.SIGSTOP)
        runner.shutdown.set()  # exit after this job
        if sys.argv[2] == "first":
            raise ConnectionError("the connection timed out during the pause")
        print("the second worker sent the email", flush=True)

    await runner.run()


def start_worker(name):
    worker = subprocess.Popen([sys.executable, __file__, sys.argv[1], name], stderr=subprocess.DEVNULL)
    os.waitpid(worker.pid, os.WUNTRACED)
    return worker


async def main():
    connection = await asyncpg.connect(sys.argv[1])
    queries = Queries(AsyncpgDriver(connection))
    await queries.install()
    await queries.enqueue("send_email", None)
    first = start_worker("first")
    time.sleep(31)  # the default timeout of a heartbeat is 30 s
    second = start_worker("second")
    for worker in (first, second):
        worker.send_signal(signal.SIGCONT)
        worker.wait()
    print([row["status"] for row in await connection.fetch("SELECT status FROM pgqueuer_log ORDER BY id")])


asyncio.run(work() if sys.argv[2:] else main())
