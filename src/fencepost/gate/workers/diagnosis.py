"""Explains the problem of a run as a diagnostic. Every claim in it rests on the recorded history."""

import math
from typing import assert_never

from fencepost.base.text import counted, shorten
from fencepost.deployment.protocol import FailpointReport, WorkerFailpointKind
from fencepost.findings.diagnostics import Diagnostic, Difference, Location
from fencepost.findings.kinds import Trigger
from fencepost.gate.workers.events import Arrival, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.failing import ALWAYS, Failing, Fate, NextAttempt
from fencepost.gate.workers.findings import (
    EarlyRetry,
    JobBlocked,
    JobDuplicated,
    JobForgotten,
    JobLost,
    JobNotReleased,
    JobOverlooked,
    Leftover,
    ResultDropped,
    ResultOverwritten,
    SlowShutdown,
    WorkerCrashed,
    WorkerProblem,
    WorkerStalled,
)
from fencepost.gate.workers.history import History
from fencepost.gate.workers.messages import describe_exit
from fencepost.gate.workers.pending import StoredWord
from fencepost.gate.workers.remedies import SIMULTANEOUS_S, remedy
from fencepost.gate.workers.results import Change
from fencepost.gate.workers.timeline import (
    timeline_with_failures,
    timeline_with_fault,
    timeline_with_producers,
    timeline_without_fault,
    with_values,
)
from fencepost.program.worker_drivers import FETCH_LABEL_PREFIX
from fencepost.program.worker_events import STOP_GRACE_S
from fencepost.storage.guard.addresses import ServerKind

ERROR_WIDTH = 200
VALUE_WIDTH = 40
MAX_TRACES = 3
TRIGGERS = {
    WorkerEvent.KILLED: Trigger.KILL,
    WorkerEvent.STOPPED: Trigger.SIGNAL,
    WorkerEvent.LIMITED: Trigger.SIGNAL,
    WorkerEvent.HELD_UP: Trigger.PAUSE,
    WorkerEvent.UNANSWERED: Trigger.CONNECTION_LOSS,
    WorkerEvent.SLOW: Trigger.SLOW_JOB,
    WorkerEvent.ENQUEUED: Trigger.ARRIVAL,
}
AFTER_DROPPED_RESULT = {
    None: "both attempts have succeeded, but neither is stored as a success",
    NextAttempt.NONE: "the job stays stored as one that has failed",
    NextAttempt.LIMITED: "the job must succeed once more before its attempts run out",
    NextAttempt.PERHAPS_ENDLESS: "this is only a warning, because the queue retries, and was not seen to give up",
}


def diagnose(evidence: WorkerEvidence) -> Diagnostic:
    """Return the diagnostic for the problem of a run."""
    problem = evidence.problem
    history = evidence.history
    if fault := evidence.fault:
        report = fault.failpoint.report
        struck = history.step_at_fault(report.caller_thread_id or report.thread_id)
        if history.producers:
            timeline = timeline_with_producers(history, evidence.jobs)
        else:
            timeline = timeline_with_fault(history, evidence.jobs, evidence.job, struck)
        culprit = history.overwriting_statement() if isinstance(problem, ResultOverwritten) else struck
        location = None if culprit is None else history.location_at(culprit)
        trigger = TRIGGERS[fault.event]
        condition = f"if {_with_failure(_condition(fault, evidence), fault, evidence)}"
    elif evidence.failing:
        timeline = timeline_with_failures(history, evidence.jobs)
        location = history.location_at(history.failures()[0])
        trigger = Trigger.JOB_FAILURE
        condition = f"if {_failure(evidence.failing, evidence)}"
    elif evidence.backlog_s:
        setting = f"worker 1 starts {evidence.backlog_s:g} s later, and worker 2 while the first job is running"
        timeline = timeline_without_fault(history, evidence.jobs, evidence.job, setting=setting)
        location = _location_without_fault(problem, history)
        trigger = Trigger.BACKLOG
        condition = f"if it waits {evidence.backlog_s:g} s for its first worker"
    elif evidence.arrival:
        setting, condition = _arrival(evidence)
        stuck = None if isinstance(problem, JobDuplicated) else history.workers[0]
        timeline = timeline_without_fault(history, evidence.jobs, evidence.job, setting=setting, stuck=stuck)
        location = _location_without_fault(problem, history) if stuck is None else history.last_location(stuck)
        trigger = Trigger.ARRIVAL
    else:
        crashed = problem.worker if isinstance(problem, WorkerCrashed) else None
        setting = f"{len(history.workers)} workers start at the same time" if len(history.workers) > 1 else ""
        timeline = timeline_without_fault(history, evidence.jobs, evidence.job, setting=setting, stuck=crashed)
        location = _location_without_fault(problem, history)
        if evidence.has_long_delay:
            trigger = Trigger.CONCURRENCY
            condition = "if its delay is longer than its lease"
        elif len(history.workers) > 1:
            trigger = Trigger.CONCURRENCY
            condition = f"if {len(history.workers)} workers run concurrently"
        else:
            trigger = Trigger.NONE
            condition = "with a single worker and no fault"
    if label := evidence.offer.values.label:
        condition += f" (with {label})"
    return Diagnostic(
        kind=problem.kind,
        trigger=trigger,
        message=f"{_consequence(problem)} {condition}",
        location=location,
        actors=timeline.actors,
        timeline=timeline.entries,
        difference=_difference(evidence),
        notes=_notes(evidence),
        help=remedy(evidence),
    )


def _arrival(evidence: WorkerEvidence) -> tuple[str, str]:
    """Describe when the jobs have arrived, as a remark for the timeline and as the end of the message."""
    if evidence.arrival is Arrival.EARLY:
        return "worker 1 starts", "if it is enqueued before the worker starts"
    workers = len(evidence.history.workers)
    setting = f"{workers} workers start; once they are idle, {len(evidence.later_jobs)} jobs are enqueued"
    setting += with_values(evidence.history, evidence.later_jobs)
    return setting, f"if it is enqueued while {workers} workers are idle"


def _consequence(problem: WorkerProblem) -> str:  # noqa: C901, PLR0912 - one case for each problem
    match problem:
        case JobLost(job):
            return f"job {job!r} is lost"
        case JobDuplicated(job, count):
            how_often = "twice" if count == 2 else f"{count} times"
            return f"job {job!r} runs {how_often}"
        case JobNotReleased(job):
            return f"job {job!r} is delayed"
        case JobForgotten(job):
            return f"job {job!r} is stuck until the worker exits"
        case JobBlocked(job) | JobOverlooked(job):
            return f"job {job!r} does not run"
        case EarlyRetry(job):
            return f"job {job!r} is retried before its back-off has ended"
        case ResultDropped(job):
            return f"the next worker's result for job {job!r} is dropped"
        case ResultOverwritten(job):
            return f"the result of job {job!r} is overwritten"
        case SlowShutdown(grace_s):
            return f"shutdown takes more than {grace_s} s"
        case WorkerCrashed():
            return "a worker crashes"
        case WorkerStalled():
            return "the worker stays alive but takes no more jobs"
        case Leftover():
            return "a completed job is still stored as unfinished"
        case _:
            assert_never(problem)


def _failure(failing: Failing, evidence: WorkerEvidence) -> str:
    """Describe the attempts that raise, as a clause that follows "if"."""
    job = "it" if failing.job == evidence.job else f"job {failing.job!r}"
    if failing.times == ALWAYS:
        return f"{job} raises at every attempt"
    return f"{job} raises" if failing.times == 1 else f"{job} raises {failing.times} times"


def _with_failure(condition: str, fault: WorkerFault, evidence: WorkerEvidence) -> str:
    """Add the failure of a job to the clause for a fault, in the order in which they happened."""
    if evidence.failing is None:
        return condition
    failure = _failure(evidence.failing, evidence)
    if fault.failpoint.is_doomed and fault.failpoint.failures:
        return f"{condition}, and then that attempt, number {evidence.failing.times}, raises like those before it"
    if fault.failpoint.failures:
        return f"{failure}, and {condition}"
    return f"{condition}, and {failure} in another worker" if fault.is_brief else f"{condition}, and then {failure}"


def _condition(fault: WorkerFault, evidence: WorkerEvidence) -> str:
    """Describe the fault and its failpoint, as a clause that follows "if"."""
    moment = _moment(fault.failpoint.report, evidence.job, evidence.server)
    match fault.event:
        case WorkerEvent.KILLED if fault.spares_main_process:
            return f"only the job's process is killed {moment}"
        case WorkerEvent.KILLED:
            return f"the worker is killed {moment}"
        case WorkerEvent.STOPPED:
            return f"the worker receives {evidence.history.first_signal().name} {moment}"
        case WorkerEvent.LIMITED:
            return f"the worker's time limit expires ({evidence.history.first_signal().name}) {moment}"
        case WorkerEvent.HELD_UP:
            how_long = "briefly" if fault.is_brief else "for longer than its lease"
            return f"the worker is paused {how_long} {moment}"
        case WorkerEvent.UNANSWERED:
            return f"the connection breaks before the response to {_verb(fault.failpoint.report)} arrives"
        case WorkerEvent.SLOW:
            return f"it takes {counted(math.ceil(fault.duration_s), 'second')} while another worker is running"
        case WorkerEvent.ENQUEUED:
            return _paused_put(moment, evidence) if evidence.history.producers else f"it reaches the worker {moment}"
        case _:
            assert_never(fault.event)


def _paused_put(moment: str, evidence: WorkerEvidence) -> str:
    paused_job, *others = evidence.later_jobs
    if evidence.job != paused_job:
        return f"it is enqueued while another producer is paused {moment}"
    return f"its producer is paused {moment}" + (", while another job is enqueued" if others else "")


def _moment(report: FailpointReport, affected_job: str | None, server: ServerKind | None) -> str:
    job = "the job" if report.job == affected_job else f"job {report.job!r}"
    if report.kind is WorkerFailpointKind.JOB_START:
        return f"while running {job}"
    if report.kind is WorkerFailpointKind.JOB_DONE:
        return f"just after running {job}"
    # A Redis command that blocks has its failpoint before the server has executed it.
    return f"just after {'sending' if server is ServerKind.REDIS else 'executing'} {_verb(report)}"


def _verb(report: FailpointReport) -> str:
    """Return the first keyword of the statement at a failpoint, or the name of a function such as ``os.rename``."""
    word = report.label.removeprefix(FETCH_LABEL_PREFIX).partition(" ")[0]
    return word if "." in word else word.upper()


def _location_without_fault(problem: WorkerProblem, history: History) -> Location | None:
    """Return where a worker crashed, or the last query before the second start of a duplicated job."""
    if isinstance(problem, WorkerCrashed):
        return history.location_of_crash(problem.worker)
    if isinstance(problem, JobDuplicated) and (restarts := history.starts_of(problem.job)[1:]):
        statements = [other for other in history.statements_before(restarts[0]) if not history.steps[other].is_commit]
        claim = history.location_at(statements[-1]) if statements else None
        return claim or history.location_at(restarts[0])
    return None


def _difference(evidence: WorkerEvidence) -> Difference:  # noqa: C901, PLR0912 - one case for each problem
    problem = evidence.problem
    guarantee = evidence.guarantee.value
    expected = "once, since nothing failed" if evidence.is_warning else guarantee
    match problem:
        case JobLost(job):
            return Difference(f"job {job!r} completed", "0 times", "expected", (expected,))
        case JobDuplicated(job, count):
            return Difference(f"job {job!r} completed", counted(count, "time"), "expected", (expected,))
        case JobOverlooked(job):
            return Difference(f"within two leases, job {job!r} completed", "0 times", "expected", ("it to run",))
        case JobNotReleased(job):
            return Difference(f"before the lease expired, job {job!r} completed", "0 times", "expected", (guarantee,))
        case JobForgotten(job):
            return Difference(f"while worker 1 was alive, job {job!r} completed", "0 times", "expected", (guarantee,))
        case JobBlocked(job):
            subject = f"during {counted(len(evidence.history.failures()), 'failed attempt')}, job {job!r} completed"
            return Difference(subject, "0 times", "expected", (guarantee,))
        case EarlyRetry(job):
            expected = "it to wait, as a worker that fetches the job anew does"
            return Difference(f"worker 1 started job {job!r}", "as soon as it resumed", "expected", (expected,))
        case ResultDropped(job):
            return Difference(
                f"while the next worker held job {job!r}, worker 1", _change(problem.change), "expected", ("no change",)
            )
        case ResultOverwritten(job):
            subject = f"after the next worker had completed job {job!r}, worker 1"
            return Difference(subject, _change(problem.change), "expected", ("no change",))
        case SlowShutdown(grace_s):
            subject = f"{grace_s} s after {evidence.history.first_signal().name}, worker 1 was"
            return Difference(subject, "still running", "expected", ("it to have exited",))
        case WorkerCrashed(worker, status):
            name = evidence.history.name_of(worker)
            return Difference(name, describe_exit(status), "expected", ("it to keep running",))
        case WorkerStalled(job):
            subject = f"a lease after job {job!r} was enqueued, worker 1 had"
            return Difference(subject, "neither run it nor exited", "expected", ("it to do either",))
        case Leftover(pending):
            trace = _trace(pending)
            return Difference("after all jobs completed, the storage has", trace, "expected", ("no unfinished job",))
        case _:
            assert_never(problem)


def _change(change: Change | None) -> str:
    if change is None:
        return "changed its row"
    old, new = (repr(shorten(value or "", VALUE_WIDTH)) for value in (change.old, change.new))
    if change.old is None:
        return f"stored {new} in {change.place}"
    return (
        f"deleted {old} from {change.place}" if change.new is None else f"replaced {old} with {new} in {change.place}"
    )


def _notes(evidence: WorkerEvidence) -> list[str]:
    notes = _notes_on_put(evidence)
    if evidence.exceeded_grace_period:
        notes.append(f"worker 1 was killed because it did not exit within {STOP_GRACE_S} s, Docker's grace period")
    if evidence.left_orphans:
        notes.append("the main process of worker 1 exited before its children, which died with it, as in a container")
    if isinstance(evidence.problem, WorkerCrashed) and evidence.problem.error:
        name = evidence.history.name_of(evidence.problem.worker)
        notes.append(f"{name} printed: {shorten(evidence.problem.error, ERROR_WIDTH)}")
    if isinstance(evidence.problem, JobLost) and evidence.pending_words:
        traces = list(dict.fromkeys(_trace(pending) for pending in sorted(evidence.pending_words)))
        notes.append(f"the storage still has {', '.join(traces[:MAX_TRACES])}, as it does while a job is unfinished")
    if isinstance(evidence.problem, JobLost) and evidence.failing and evidence.failing.fate is Fate.DEAD_LETTER:
        notes.append("nor is it stored as a failed job, which it is after its last attempt if nothing else happens")
    if evidence.arrival and isinstance(evidence.problem, JobOverlooked | JobLost):
        outcome = "it ran" if isinstance(evidence.problem, JobOverlooked) else "it did not run even"
        notes.append(f"{outcome} once another job had been enqueued and another worker had started")
    if isinstance(evidence.problem, ResultDropped):
        outlook = AFTER_DROPPED_RESULT[evidence.failing.next_attempt if evidence.failing else None]
        notes.append(
            f"the next worker then completed the job within its lease, but it is not stored as a success; {outlook}"
        )
    if isinstance(evidence.problem, WorkerStalled | JobForgotten):
        notes.extend(_notes_on_live_worker(evidence))
    if (
        isinstance(evidence.problem, JobDuplicated)
        and evidence.event in (None, WorkerEvent.SLOW, WorkerEvent.ENQUEUED)
        and not evidence.failing
    ):
        notes.extend(_notes_on_duplicate(evidence))
    return notes


def _notes_on_put(evidence: WorkerEvidence) -> list[str]:
    if evidence.history.producers and evidence.fault:
        return [f"the producer was paused for less than {math.ceil(evidence.fault.duration_s)} s"]
    if evidence.job and len({evidence.offer.label_of(job) for job in evidence.all_jobs}) > 1:
        label = evidence.offer.label_of(evidence.job) or "the first values that put() offers"
        return [f"job {evidence.job!r} was enqueued with {label}"]
    return []


def _notes_on_live_worker(evidence: WorkerEvidence) -> list[str]:
    """Return the notes for a worker that stays alive, but no longer does its work."""
    no_restart = "a supervisor restarts a worker only when it exits"
    if evidence.spares_main_process:
        return [no_restart]
    if isinstance(evidence.problem, JobForgotten):
        return []
    if subscription := evidence.history.lost_subscription():
        statement = shorten(subscription.subject, ERROR_WIDTH)
        lost = f"the connection that had executed {statement} broke, and worker 1 did not execute that again"
        return [lost, no_restart]
    return [no_restart]


def _notes_on_duplicate(evidence: WorkerEvidence) -> list[str]:
    """Return the notes for a job that is duplicated although no worker and no connection has failed."""
    notes = []
    first, second = evidence.history.first_two_starts(evidence.job)
    interval_s = second.time_s - first.time_s
    if evidence.fault is None and not evidence.backlog_s and interval_s > SIMULTANEOUS_S:
        notes.append(f"the job ran again {interval_s:.1f} s after its first run")
    if evidence.is_warning and evidence.fault:
        notes.append('if no job takes this long, or it may then run again, add "slow": "at least once" to PROMISE')
    elif evidence.is_warning:
        notes.append("this is only a warning, because PROMISE permits duplicates here")
    elif evidence.fault is None:
        notes.append('nothing has failed; if duplicates are harmless, add "together": "at least once" to PROMISE')
    return notes


def _trace(pending: StoredWord) -> str:
    if pending.is_key:
        return f"key {pending.table}"
    return f"{pending.word!r} in table {pending.table}"
