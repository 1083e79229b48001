"""procrastinate's own worker, with the task that its documentation has for jobs whose worker is gone."""

import procrastinate

from fencepost import did

WORKER = f"procrastinate --app={__name__}.app worker"

app = procrastinate.App(connector=procrastinate.PsycopgConnector())


@app.task(name="letter")
def letter(job: str) -> None:
    did(job)  # here goes your own job


@app.periodic(cron="*/10 * * * *")
@app.task(name="retry_stalled", pass_context=True)
async def retry_stalled(_context: procrastinate.JobContext, timestamp: int) -> None:  # noqa: ARG001 - it is given by name
    for job in await app.job_manager.get_stalled_jobs():
        await app.job_manager.retry_job(job)


def make() -> None:
    with app.open():
        app.schema_manager.apply_schema()


def put(job: str) -> None:
    with app.open():
        letter.defer(job=job)
