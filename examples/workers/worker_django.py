"""The worker of django-tasks-db. According to its author, the job of a killed worker is not retried."""

import django
from django.conf import settings
from django.core.management import call_command

from fencepost import did

PROMISE = {"killed": "at most once", "held_up": "at most once", "stopped": "exactly once", "together": "exactly once"}

settings.configure(
    INSTALLED_APPS=["django_tasks", "django_tasks_db"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "queue.db"}},
    TASKS={"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}},
    USE_TZ=True,
)
django.setup()
from django_tasks import task  # noqa: E402 - this import needs the settings


@task()  # type: ignore[untyped-decorator]
def send_email(job: str) -> None:
    did(job)  # replace this with your job


def make() -> None:
    call_command("migrate", verbosity=0)


def put(job: str) -> None:
    send_email.enqueue(job)


def worker() -> None:
    call_command("db_worker", interval=0.1, startup_delay=False)
