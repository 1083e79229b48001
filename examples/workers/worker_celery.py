"""Celery's worker on Redis, with the two settings that its documentation recommends for at-least-once delivery."""

import os

from celery import Celery

from fencepost import did

STORAGE = "redis"
WORKER = f"celery --app {__name__} worker --concurrency 2 --without-mingle --without-gossip --without-heartbeat"

app = Celery(broker=os.environ["REDIS_URL"])
app.conf.update(task_acks_late=True, task_reject_on_worker_lost=True)


@app.task  # type: ignore[untyped-decorator]
def send_email(job: str) -> None:
    did(job)  # replace this with your job


def put(job: str) -> None:
    send_email.delay(job)
