"""The worker of arq. It retries a job only if that raises ``Retry``."""

import os

from arq import Retry, create_pool
from arq.connections import RedisSettings
from arq.worker import run_worker

from fencepost import did

STORAGE = "redis"
LEASE_S = 320  # a job is reserved for its timeout and ten more seconds

SETTINGS = RedisSettings.from_dsn(os.environ["REDIS_URL"])


async def send_email(context: dict[str, int], job: str) -> None:
    try:
        did(job)  # replace this with your job
    except ConnectionError:
        raise Retry(defer=context["job_try"] * 5) from None


async def put(job: str) -> None:
    pool = await create_pool(SETTINGS)
    await pool.enqueue_job("send_email", job)


def worker() -> None:
    run_worker({"functions": [send_email], "redis_settings": SETTINGS})
