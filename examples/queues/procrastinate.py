"""procrastinate 3.10.0: PostgreSQL, async. A heartbeat belongs to a worker, so each claim registers a new one."""

from contextlib import suppress

from procrastinate import App, PsycopgConnector
from procrastinate.exceptions import AlreadyEnqueued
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


async def put(app, job, delay_s=(0, 300), unique=(False, True), lock=(None, "shared")):
    delay = {"seconds": delay_s} if delay_s else None
    with suppress(AlreadyEnqueued):
        await app.configure_task(job, schedule_in=delay, queueing_lock=job if unique else None, lock=lock).defer_async()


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


async def reject(app, ticket):
    await app.job_manager.finish_job(ticket, Status.FAILED, delete_job=False)


async def cancel(app, job):
    for each in await app.job_manager.list_jobs_async(task=job):
        if await app.job_manager.cancel_job_by_id_async(each.id):
            return True
    return False
