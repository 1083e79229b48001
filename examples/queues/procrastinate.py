"""procrastinate 3.10.0: PostgreSQL, async. A heartbeat belongs to a worker, so each claim registers a new one."""

from procrastinate import App, PsycopgConnector
from procrastinate.jobs import Status

import fencepost
from fencepost import QueueGuarantees

STORAGE = "postgresql"
MODEL = QueueGuarantees()


@fencepost.setup
async def install(url):
    await (await open(url)).schema_manager.apply_schema_async()


async def open(url):
    return await App(connector=PsycopgConnector(conninfo=url, min_size=1)).open_async()


async def close(app):
    await app.close_async()


async def put(app, job):
    await app.configure_task(job).defer_async()


async def ack(app, job):
    await app.job_manager.finish_job(job, Status.SUCCEEDED, delete_job=False)


async def nack(app, job):
    await app.job_manager.retry_job(job)


async def extend(app, job):
    await app.job_manager.update_heartbeat(job.worker_id)


async def claim(app):
    job = await app.job_manager.fetch_job(None, await app.job_manager.register_worker())
    return job and (job.task_name, job)


async def sweep(app):  # as the documentation recommends
    for job in await app.job_manager.get_stalled_jobs():
        await app.job_manager.retry_job(job)
