"""The state is `task.retries`."""

import datetime as dt

from harness import MODE, kill_process, log, remaining
from huey import Huey, SqliteHuey, exceptions
from huey.storage import SqliteStorage


class AckingStorage(SqliteStorage):
    """Stands for HueyStore, which needs a server of its own."""

    def reserve(self):
        return self.enqueued_items(1)[0], "receipt"

    def ack(self, receipt):
        self.dequeue()


plain = SqliteHuey("plain", immediate=MODE == "adapter")
acking = Huey("acking", storage_class=AckingStorage, immediate=MODE == "adapter")
CASES = {}


def case(name, make_error, *, always=False, huey=plain, **options):
    @huey.task(name=name, context=True, **options)
    def run(task):
        if log(name, task.id, task.retries) or always:
            raise make_error()

    CASES[name] = run


case("error", KeyError)
case("retries", KeyError, always=True, retries=4)
case("delayed", KeyError, always=True, retries=1, retry_delay=60)
case("retry_task", exceptions.RetryTask)
case("cancel", exceptions.CancelExecution, retries=2)
case("cancel_with_retry", lambda: exceptions.CancelExecution(retry=True))
case("cancel_without_retry", lambda: exceptions.CancelExecution(retry=False), retries=2)
case("rate_limit", lambda: exceptions.RateLimitExceeded("key", 60))
case("rate_limit_without_retry", lambda: exceptions.RateLimitExceeded("key", 60, retry=False))
case("killed", kill_process, retries=2)
case("killed_with_acks", kill_process, retries=2, huey=acking)


def run_in_test(name):
    CASES[name]()


def drain():
    later = dt.datetime.fromisoformat("3000-01-01")
    for huey in (plain, acking):
        worker = huey.create_consumer()._create_worker()  # noqa: SLF001 - a consumer would never return
        while huey.pending_count():
            worker.loop(later)
            for task in huey.read_schedule(later):
                huey.enqueue(task)


def work():
    drain()
    for name in remaining(CASES):
        CASES[name]()
        drain()
