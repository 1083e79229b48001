"""APScheduler 3.11: a scheduler with SQLAlchemyJobStore, and one job that runs once in a given year."""

from datetime import UTC, datetime

from apscheduler.events import EVENT_JOB_EXECUTED
from apscheduler.jobstores.sqlalchemy import SQLAlchemyJobStore
from apscheduler.schedulers.blocking import BlockingScheduler

from fencepost import Call, Model

EXECUTED: list[object] = []


class Schedule(Model):
    empty = 0  # the year in which the job is due, or 0 if there is no job

    def actions(self, state: int) -> list[Call]:
        return [Call("run"), Call("add", (2000,)), Call("add", (2100,))]

    def add(self, state: int, year: int) -> tuple[int, object]:
        return year, None

    def run(self, state: int) -> tuple[int, object]:
        return (0, True) if state == 2000 else (state, False)

    def excused(self, call: Call, result: object) -> bool:
        """Allow ``run`` to postpone the job, but not to raise: that would terminate the scheduler's thread."""
        return result is False if call.function == "run" else super().excused(call, result)


class Scheduler(BlockingScheduler):
    def _main_loop(self) -> None:
        """Do nothing: the ``run`` operation processes the jobs instead."""


MODEL = Schedule()
ALONE = True  # APScheduler's FAQ says that schedulers cannot share a job store
close = Scheduler.shutdown


def open(path: str) -> Scheduler:
    store = SQLAlchemyJobStore(f"sqlite:///{path}", engine_options={"connect_args": {"timeout": 0}})
    scheduler = Scheduler(jobstores={"default": store}, executors={"default": {"type": "debug"}}, timezone=UTC)
    scheduler.add_listener(EXECUTED.append, EVENT_JOB_EXECUTED)
    scheduler.start()
    return scheduler


def add(scheduler: Scheduler, year: int) -> None:
    date = datetime(year, 1, 1, tzinfo=UTC)
    scheduler.add_job(str, "date", id="job", run_date=date, misfire_grace_time=None, replace_existing=True)


def run(scheduler: Scheduler) -> bool:
    EXECUTED.clear()
    scheduler._process_jobs()
    return bool(EXECUTED)


def observe(path: str) -> int:
    return sum(job.next_run_time.year for job in open(path).get_jobs())
