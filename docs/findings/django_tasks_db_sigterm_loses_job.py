"""django-tasks-db 0.13.0: SIGTERM just after a task is claimed leaves the task RUNNING forever.

What happens:
    The worker exits without running the task. The task stays RUNNING, and no other worker picks it up.

Cause:
    The worker claims a task, commits, and only then sets `running_task = True`. If SIGTERM arrives in between,
    `shutdown` assumes that no task is running and calls `sys.exit(0)`.

Reproduction:
    This script sends SIGTERM right after the commit, runs a second worker, and prints the task's status.

Suggested fix:
    Set `self.running_task = True` before the claim, and reset it to False if there was no task.

Related:
    #61 concerns a window just before this one.
"""

import os
import signal
import tempfile

import django
from django.conf import settings
from django.core.management import call_command

settings.configure(
    INSTALLED_APPS=["django_tasks", "django_tasks_db"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": tempfile.mkdtemp() + "/queue.db"}},
    TASKS={"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}},
    USE_TZ=True,
)
django.setup()
from django.db import connection
from django.db.backends.sqlite3.base import DatabaseWrapper
from django_tasks import task


@task()
def send_email():
    print("email sent")


def run_worker(interrupted):
    if os.fork() == 0:
        if interrupted:  # send SIGTERM, as Kubernetes does during a deployment
            commit = DatabaseWrapper._commit

            def commit_then_sigterm(self):
                commit(self)
                os.kill(os.getpid(), signal.SIGTERM)

            DatabaseWrapper._commit = commit_then_sigterm
        call_command("db_worker", batch=not interrupted, interval=0.1, startup_delay=False)
        os._exit(0)
    print("the worker exited with status", os.waitstatus_to_exitcode(os.wait()[1]))


call_command("migrate", verbosity=0)
send_email.enqueue()
connection.close()
run_worker(interrupted=True)
run_worker(interrupted=False)  # a new worker finds nothing to do
with connection.cursor() as cursor:
    print(cursor.execute("SELECT status FROM django_tasks_database_dbtaskresult").fetchall())  # still RUNNING
