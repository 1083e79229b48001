"""Procrastinate's worker, with the periodic task that its documentation recommends for retrying stalled jobs."""

import procrastinate

from fencepost import did

WORKER = f"procrastinate --app={__name__}.app worker"

app = procrastinate.App(connector=procrastinate.PsycopgConnector())


@app.task(name="send_email")
def send_email(job: str) -> None:
    did(job)  # replace this with your job


@app.periodic(cron="*/10 * * * *")
@app.task(name="retry_stalled", pass_context=True)
async def retry_stalled(_context: procrastinate.JobContext, timestamp: int) -> None:  # noqa: ARG001 - passed by keyword
    for job in await app.job_manager.get_stalled_jobs():
        await app.job_manager.retry_job(job)


def make() -> None:
    with app.open():
        app.schema_manager.apply_schema()


def put(job: str) -> None:
    with app.open():
        send_email.defer(job=job)
