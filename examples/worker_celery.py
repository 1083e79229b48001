"""celery's own worker on Redis, with the two settings that its documentation has for "at least once"."""

import os

from celery import Celery

from fencepost import did

STORAGE = "redis"
WORKER = f"celery --app {__name__} worker --concurrency 2 --without-mingle --without-gossip --without-heartbeat"

app = Celery(broker=os.environ["REDIS_URL"])
app.conf.update(task_acks_late=True, task_reject_on_worker_lost=True)


@app.task  # type: ignore[untyped-decorator]
def letter(job: str) -> None:
    did(job)  # here goes your own job


def put(job: str) -> None:
    letter.delay(job)
