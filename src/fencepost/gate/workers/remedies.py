"""The ``help`` line of a diagnostic: the usual fix for a problem, given its trigger and the storage."""

from typing import assert_never

from fencepost.deployment.protocol import JobStyle
from fencepost.gate.workers.config import Promise
from fencepost.gate.workers.events import Arrival, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.findings import (
    EarlyRetry,
    JobBlocked,
    JobDuplicated,
    JobForgotten,
    JobLost,
    JobNotReleased,
    JobOverlooked,
    Leftover,
    ResultOverwritten,
    SlowShutdown,
    WorkerCrashed,
    WorkerStalled,
)
from fencepost.gate.workers.history import History
from fencepost.program.worker_events import STOP_GRACE_S
from fencepost.storage.guard.addresses import ServerKind

SIMULTANEOUS_S = 0.3  # two runs of a job that start within this time suggest a race, and not an expired lease
CLAIM_ONLY_IF_DUE = "a read can go stale: let the statement that claims a job check again that it is free and due"
LISTEN_THEN_LOOK = "store each job; subscribe first, and then fetch jobs until none is left, also after each message"
WATCH_CHILDREN = "notice when a child process dies, and then release its job and go on, or let the main process exit"
MOVE_ATOMICALLY = (
    "move a delayed job in one transaction or script, which checks that the job is still where it was read"
)
FENCE = "give each claim a new token, and store a result or a retry only if the job still has that token"


def remedy(evidence: WorkerEvidence) -> str:  # noqa: C901, PLR0912 - one case for each problem
    """Return the usual fix in one line."""
    match evidence.problem:
        case JobLost() | JobOverlooked() | JobDuplicated() if evidence.history.producers:
            return _for_paused_producer(evidence)
        case JobLost() | JobDuplicated() if evidence.has_long_delay:
            return "leave a delayed job in the storage until it is due, or renew its lease while it waits"
        case JobLost() | JobOverlooked() if evidence.arrival and evidence.offer.delay_s:
            return "keep a delayed job stored, and let a running worker look for due jobs even if no other job arrives"
        case JobLost() | JobDuplicated() if _has_struck_scheduler(evidence):
            return MOVE_ATOMICALLY
        case JobForgotten() | WorkerStalled() if evidence.spares_main_process:
            return WATCH_CHILDREN
        case JobOverlooked():
            return LISTEN_THEN_LOOK
        case JobLost():
            return _for_lost_job(evidence)
        case JobDuplicated():
            return _for_duplicated_job(evidence)
        case JobNotReleased() | SlowShutdown():
            return _graceful_shutdown(evidence)
        case JobForgotten():
            return "renew the lease of a job only while the worker runs it, or requeue its claimed jobs after an error"
        case JobBlocked():
            return "postpone a job that has failed, take the next one meanwhile, and limit the number of attempts"
        case EarlyRetry():
            return CLAIM_ONLY_IF_DUE
        case ResultOverwritten():
            return FENCE
        case WorkerCrashed():
            return "handle this error, or give each worker its own instance of the resource that they compete for"
        case WorkerStalled():
            return _for_stalled_worker(evidence.history)
        case Leftover():
            return "when a lease expires, resolve or delete the entries that its worker left behind"
        case _:
            assert_never(evidence.problem)


def _for_paused_producer(evidence: WorkerEvidence) -> str:
    paused_job, *others = evidence.later_jobs
    if not others:
        return "let a job appear all at once: write it in one transaction or script, and announce it last"
    if evidence.job == paused_job and evidence.history.starts_of(others[0]):
        return (
            "a job can appear after one with a higher id: claim jobs by their state instead of reading past a cursor,"
            " or let each producer hold a lock from drawing the id until the job is stored"
        )
    return "one put() undoes or repeats part of another: draw the id and store the job in one transaction or script"


def _has_struck_scheduler(evidence: WorkerEvidence) -> bool:
    """Return whether a kill, a pause or a lost response came while delayed jobs were on their way to the worker."""
    history = evidence.history
    events = (WorkerEvent.KILLED, WorkerEvent.HELD_UP, WorkerEvent.UNANSWERED)
    if not (evidence.lead_s and evidence.event in events):
        return False
    fault = history.position_of_fault()
    return all(step.is_statement for position, step in history.steps.items() if position < fault)


def _for_lost_job(evidence: WorkerEvidence) -> str:  # noqa: C901, PLR0912 - one case for each trigger
    if evidence.arrival:
        return LISTEN_THEN_LOOK
    if evidence.spares_main_process:
        return "requeue a job whose process has died: acknowledge it only once that process has reported a success"
    if evidence.backlog_s:
        return "let a job expire only after it has been claimed, or give it more time to live than LEASE_S"
    if evidence.fault and evidence.fault.follows_fetch:
        return CLAIM_ONLY_IF_DUE
    match evidence.event:
        case None if evidence.failing:
            return "catch the exception of each job, schedule its retry, and go on with the jobs fetched along with it"
        case WorkerEvent.HELD_UP if evidence.failing:
            return FENCE
        case WorkerEvent.KILLED if evidence.failing:
            return "move a failed job to its retry or to the dead letters atomically, in one transaction or script"
        case None:
            return _atomic_claim(evidence)
        case WorkerEvent.STOPPED:
            return _graceful_shutdown(evidence)
        case WorkerEvent.LIMITED:
            return "release the job when its time limit expires, wherever the signal interrupts the worker"
        case _ if len(evidence.servers) > 1:
            return "no transaction spans both servers: let a sweeper push the ids of unfinished rows to Redis again"
        case _ if evidence.server is ServerKind.REDIS:
            return "keep each job in a processing list (BLMOVE) until it completes, and requeue those of dead workers"
        case _:
            return "keep each job stored until it completes, and let other workers reclaim it when its lease expires"


def _for_stalled_worker(history: History) -> str:
    if history.dead_thread():
        return "catch connection errors in that thread and reconnect, or let the process exit when the thread dies"
    if history.lost_subscription():
        return "after a connection error, reconnect, subscribe again, and look for jobs that arrived in the meantime"
    return "after a connection error, open a new connection and resume fetching jobs, or let the process exit"


def _for_slow_job(fault: WorkerFault) -> str:
    if fault.failpoint.report.job_style is JobStyle.BLOCKS_LOOP:
        return "the job blocks the event loop: run it with asyncio.to_thread, and renew its lease while it runs"
    return "keep the job claimed while it runs: renew its lease well before it expires, or set a shorter time limit"


def _for_duplicate_without_fault(evidence: WorkerEvidence) -> str:
    first, second = evidence.history.first_two_starts(evidence.job)
    if first.thread_id == second.thread_id and not first.is_in_event_loop:
        return "one thread ran the job twice: acknowledge or skip past it before the next fetch, and call did(job) once"
    if second.time_s - first.time_s <= SIMULTANEOUS_S:
        return _atomic_claim(evidence)
    renewal = "claim each job until it is acknowledged: make its lease longer than the job, or renew it meanwhile"
    return (
        f"{renewal}; a job that blocks the event loop also stops a heartbeat task"
        if first.is_in_event_loop
        else renewal
    )


def _for_duplicated_job(evidence: WorkerEvidence) -> str:
    if evidence.arrival is Arrival.AT_FAILPOINT:
        return "a job can be both announced and found: take a message only as a hint, and claim each job before it runs"
    if evidence.backlog_s:
        return "start the lease of a job when it is claimed, not when it is enqueued: set its heartbeat in the claim"
    if evidence.failing and evidence.event is WorkerEvent.HELD_UP:
        return FENCE
    if evidence.failing:
        return "acknowledge a failed attempt and schedule its retry atomically, and retry only the job that has failed"
    if evidence.fault is None:
        return _for_duplicate_without_fault(evidence)
    return _for_duplicate_after_fault(evidence.fault, evidence)


def _for_duplicate_after_fault(fault: WorkerFault, evidence: WorkerEvidence) -> str:
    match fault.event:
        case WorkerEvent.HELD_UP if fault.is_brief:
            return CLAIM_ONLY_IF_DUE
        case WorkerEvent.SLOW:
            return _for_slow_job(fault)
        case WorkerEvent.STOPPED:
            return _graceful_shutdown(evidence)
        case WorkerEvent.UNANSWERED:
            return "after a connection error, retry only the statement, not the job; or make the job idempotent"
        case WorkerEvent.LIMITED:
            return "cancel the time limit as soon as the job has had its effect, and do not retry the job after that"
        case _ if evidence.guarantee is Promise.AT_MOST_ONCE:
            return "claim each job atomically before running it, and never requeue a job that has been claimed"
        case WorkerEvent.HELD_UP:
            return 'a paused worker can outlive its lease: make the job idempotent, and set PROMISE to "at least once"'
        case _:
            return 'a kill can precede the acknowledgment: make the job idempotent, and set PROMISE to "at least once"'


def _graceful_shutdown(evidence: WorkerEvidence) -> str:
    history = evidence.history
    stop = history.first_signal()
    if isinstance(evidence.problem, SlowShutdown):
        return f"on {stop.name}, stop polling, interrupt any wait, and exit within {STOP_GRACE_S} s"
    if evidence.exceeded_grace_period:
        return f"on {stop.name}, finish or release every claimed job, and exit within {STOP_GRACE_S} s"
    if evidence.left_orphans:
        return f"on {stop.name}, wait for the child processes, and acknowledge or release their jobs, before exiting"
    if history.exit_status(history.workers[0]) == -stop:
        return f"handle {stop.name}: finish and acknowledge the current job, or release it, before exiting"
    return f"on {stop.name}, finish or release every claimed job before exiting, even one that was only just claimed"


def _atomic_claim(evidence: WorkerEvidence) -> str:
    if evidence.server is ServerKind.REDIS:
        return "claim each job atomically, with a single command such as BLMOVE or with a Lua script"
    if evidence.server is ServerKind.POSTGRES:
        return "claim each job atomically: SELECT ... FOR UPDATE SKIP LOCKED, and mark it in the same transaction"
    if any(step.is_statement and not step.subject.startswith("os.") for step in evidence.history.steps.values()):
        return "claim each job atomically before running it, with a single UPDATE ... RETURNING or BEGIN IMMEDIATE"
    return "claim each job atomically before running it, for example by renaming its file"
