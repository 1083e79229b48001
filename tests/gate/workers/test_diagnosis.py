"""The diagnostic of a worker says what the history shows, and no more."""

import signal

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.deployment.controller import ReachedFailpoint
from fencepost.deployment.protocol import FailpointReport, WorkerFailpointKind
from fencepost.findings.diagnostics import Role
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.workers.config import Promise
from fencepost.gate.workers.diagnosis import diagnose
from fencepost.gate.workers.events import WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.findings import (
    JobDuplicated,
    JobLost,
    JobNotReleased,
    Leftover,
    SlowShutdown,
    WorkerCrashed,
)
from fencepost.gate.workers.history import History
from fencepost.gate.workers.pending import StoredWord
from fencepost.gate.workers.records import Disconnected, Exited, Signaled, Started, UncaughtError, WorkerStep
from fencepost.storage.guard.addresses import ServerKind

PRODUCER = 0
FIRST = 1
SECOND = 2


def statement(worker, text, line=10, *, thread=None, stack=None):
    stack = stack or (CallSite("/app/jobs.py", line, "claim"),)
    return WorkerStep(worker, thread or worker, WorkerFailpointKind.STATEMENT, text, stack)


def start(worker, job, *, stack=(CallSite("/app/jobs.py", 20, "send"),), follows_gap=False):  # noqa: B008 - immutable
    return WorkerStep(worker, worker, WorkerFailpointKind.JOB_START, job, stack, follows_gap)


def job_run(worker, job, **options):
    started = start(worker, job, **options)
    return [started, WorkerStep(worker, worker, WorkerFailpointKind.JOB_DONE, job, started.stack)]


def fault_at(step, event):
    job = None if step.is_statement else step.subject
    report = FailpointReport(step.kind, step.subject, job, None, step.worker, step.thread_id, None)
    return WorkerFault(event, ReachedFailpoint(report, 1, b""))


def diagnostic_of(problem, fault, records, *, server=None, pending=(), guarantee=Promise.EXACTLY_ONCE):
    evidence = WorkerEvidence(
        problem=problem,
        fault=fault,
        history=History([statement(PRODUCER, "INSERT INTO jobs"), Started(FIRST, 0), *records]),
        jobs=("a", "b"),
        guarantee=guarantee,
        servers=(server,) if server else (),
        pending_words=frozenset(pending),
    )
    return diagnose(evidence)


def rows(diagnostic):
    return [
        (None if entry.actor is None else diagnostic.actors[entry.actor], entry.text) for entry in diagnostic.timeline
    ]


CLAIM = statement(FIRST, "UPDATE jobs SET status = 'taken'", line=12)
KILL = [Signaled(FIRST, signal.SIGKILL), Exited(FIRST, -signal.SIGKILL), Started(SECOND, 3600)]


def test_a_lost_job():
    startup = [statement(FIRST, f"PRAGMA option_{number}") for number in range(5)]
    records = [*startup, CLAIM, *KILL, statement(SECOND, "SELECT 1"), *job_run(SECOND, "b")]
    pending = [StoredWord("taken", "jobs")]
    diagnostic = diagnostic_of(JobLost("a"), fault_at(CLAIM, WorkerEvent.KILLED), records, pending=pending)

    assert (diagnostic.kind, diagnostic.trigger) == (Kind.JOB_LOST, Trigger.KILL)
    assert diagnostic.message == "job 'a' is lost if the worker is killed just after executing UPDATE"
    assert diagnostic.location.line == 12
    assert rows(diagnostic) == [
        (None, "jobs 'a' and 'b' are enqueued"),
        ("worker 1", "1 statement omitted"),
        *[("worker 1", f"PRAGMA option_{number}") for number in range(1, 5)],
        ("worker 1", "UPDATE jobs SET status = 'taken'"),
        ("worker 1", "killed by SIGKILL"),
        (None, "worker 2 starts 3600 s later"),
        ("worker 2", "runs job 'b'"),
    ]
    assert [entry.text for entry in diagnostic.timeline if entry.role is Role.FAULT] == ["killed by SIGKILL"]
    assert str(diagnostic.difference) == "job 'a' completed 0 times; expected exactly once"
    assert diagnostic.notes == ["the storage still has 'taken' in table jobs, as it does while a job is unfinished"]


def test_the_location_is_that_of_the_paused_thread():
    heartbeat = statement(FIRST, "UPDATE workers SET seen = 1", line=99, thread=77)
    diagnostic = diagnostic_of(JobLost("a"), fault_at(CLAIM, WorkerEvent.KILLED), [CLAIM, heartbeat, *KILL])
    assert diagnostic.location.line == 12
    assert rows(diagnostic)[2:4] == [("worker 1", "1 statement omitted"), ("worker 1", "killed by SIGKILL")]


def test_a_statement_is_located_in_the_library_rather_than_in_the_code_that_starts_the_worker():
    starter = (CallSite("/app/manage.py", 5, "main"), CallSite("/venv/bin/worker", 8, "<module>"))
    claim = statement(FIRST, "BLPOP jobs", stack=(CallSite("/venv/site-packages/lib.py", 7, "pop"), *starter))
    other_job = job_run(SECOND, "b", stack=(CallSite("/app/jobs.py", 20, "send"), starter[0]))
    diagnostic = diagnostic_of(JobLost("a"), fault_at(claim, WorkerEvent.KILLED), [claim, *KILL, *other_job])
    assert diagnostic.location.function == "pop"


def test_a_fault_in_another_job_is_not_attributed_to_the_lost_one():
    step = start(FIRST, "b")
    diagnostic = diagnostic_of(JobLost("a"), fault_at(step, WorkerEvent.KILLED), [step, *KILL])
    assert diagnostic.message == "job 'a' is lost if the worker is killed while running job 'b'"


def test_polling_after_the_fault_is_shown_once():
    polls = [statement(FIRST, "SELECT name FROM jobs")] * 50
    records = [CLAIM, Signaled(FIRST, signal.SIGTERM), *polls, Signaled(FIRST, signal.SIGKILL), Started(SECOND, 0)]
    diagnostic = diagnostic_of(SlowShutdown(10), fault_at(CLAIM, WorkerEvent.STOPPED), records)
    assert [text for _, text in rows(diagnostic)[2:]] == [
        "receives SIGTERM",
        "SELECT name FROM jobs",
        "killed by SIGKILL",
        "worker 2 starts immediately",
    ]
    assert str(diagnostic.difference) == "10 s after SIGTERM, worker 1 was still running; expected it to have exited"


@pytest.mark.parametrize(
    ("status", "help_start"),
    [(-signal.SIGTERM, "handle SIGTERM: "), (0, "on SIGTERM, finish or release every claimed job before exiting")],
)
def test_the_help_for_a_stop_depends_on_whether_the_signal_was_handled(status, help_start):
    records = [CLAIM, Signaled(FIRST, signal.SIGTERM), Exited(FIRST, status), Started(SECOND, 0)]
    diagnostic = diagnostic_of(JobNotReleased("a"), fault_at(CLAIM, WorkerEvent.STOPPED), records)
    assert (diagnostic.kind, diagnostic.trigger) == (Kind.JOB_DELAYED, Trigger.SIGNAL)
    assert diagnostic.help.startswith(help_start)


def test_a_lost_response_in_redis():
    pop = statement(FIRST, "BLPOP jobs 1")
    records = [pop, Disconnected(FIRST), Started(SECOND, 60)]
    diagnostic = diagnostic_of(JobLost("a"), fault_at(pop, WorkerEvent.UNANSWERED), records, server=ServerKind.REDIS)
    assert diagnostic.trigger is Trigger.CONNECTION_LOSS
    assert ("worker 1", "the response is lost") in rows(diagnostic)
    assert "BLMOVE" in diagnostic.help


def test_a_leftover_in_redis_is_a_key():
    done = job_run(FIRST, "a")
    problem = Leftover(StoredWord("data", "processing", is_key=True))
    diagnostic = diagnostic_of(problem, fault_at(done[1], WorkerEvent.KILLED), [*done, *KILL], server=ServerKind.REDIS)
    assert diagnostic.kind is Kind.LEFTOVER_DATA
    assert diagnostic.difference.actual == "key processing"


@pytest.mark.parametrize(
    ("server", "fix"), [(None, "RETURNING"), (ServerKind.POSTGRES, "SKIP LOCKED"), (ServerKind.REDIS, "BLMOVE")]
)
def test_a_race_points_to_the_statement_before_the_second_start(server, fix):
    reads = [statement(worker, "SELECT name FROM jobs", line=14) for worker in (FIRST, SECOND)]
    records = [Started(SECOND, 0), *reads, *job_run(FIRST, "a"), *job_run(SECOND, "a"), *job_run(FIRST, "b")]
    diagnostic = diagnostic_of(JobDuplicated("a", 2), None, records, server=server)
    assert diagnostic.message == "job 'a' runs twice if 2 workers run concurrently"
    assert (diagnostic.trigger, diagnostic.location.line) == (Trigger.CONCURRENCY, 14)
    assert rows(diagnostic)[2:] == [
        ("worker 1", "SELECT name FROM jobs"),
        ("worker 2", "SELECT name FROM jobs"),
        ("worker 1", "starts job 'a'"),
        ("worker 1", "completes job 'a'"),
        ("worker 2", "starts job 'a'"),
        ("worker 2", "completes job 'a'"),
    ]
    assert fix in diagnostic.help


def test_a_race_does_not_point_to_a_commit_and_keeps_the_workers_in_order():
    claim = [statement(FIRST, "SELECT name FROM jobs", line=14), statement(FIRST, "COMMIT", line=15)]
    records = [Started(SECOND, 0), *job_run(SECOND, "a"), *claim, *job_run(FIRST, "a")]
    diagnostic = diagnostic_of(JobDuplicated("a", 2), None, records)
    assert diagnostic.location.line == 14
    assert diagnostic.actors == ["worker 1", "worker 2"]
    assert rows(diagnostic)[2] == ("worker 2", "starts job 'a'")


def test_a_statement_before_a_gap_in_the_history_is_not_blamed():
    records = [Started(SECOND, 0), *job_run(FIRST, "a"), statement(SECOND, "SELECT 1")]
    diagnostic = diagnostic_of(JobDuplicated("a", 2), None, [*records, *job_run(SECOND, "a", follows_gap=True)])
    assert diagnostic.location.function == "send"
    assert ("worker 2", "SELECT 1") not in rows(diagnostic)


def test_a_crash_points_to_the_line_that_raised():
    records = [Started(SECOND, 0), UncaughtError(SECOND, (CallSite("/app/jobs.py", 3, "lock"),)), Exited(SECOND, 1)]
    diagnostic = diagnostic_of(WorkerCrashed(SECOND, 1, "FileExistsError: pid"), None, records)
    assert (diagnostic.kind, diagnostic.location.line) == (Kind.PROCESS_EXIT, 3)
    assert str(diagnostic.difference) == "worker 2 exits with status 1; expected it to keep running"
    assert diagnostic.notes == ["worker 2 printed: FileExistsError: pid"]


def test_a_long_column_list_gives_way_to_the_condition():
    columns = ", ".join(f"jobs.column_{number}" for number in range(20))
    query = statement(FIRST, f"SELECT {columns} FROM jobs WHERE status = 'new'")
    diagnostic = diagnostic_of(JobLost("a"), fault_at(query, WorkerEvent.KILLED), [query, *KILL])
    assert ("worker 1", "SELECT ... FROM jobs WHERE status = 'new'") in rows(diagnostic)
