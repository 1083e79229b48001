"""Kills only the process that runs a job, as the kernel does for lack of memory. The rest of the worker lives on.

A supervisor sees only the main process, so no successor starts while that one is alive. The worker must therefore
notice the death by itself: recovery at its start, which suffices after any other kill, never runs.
"""

from pathlib import Path

from fencepost.deployment.controller import PausedWorker
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.findings import JobForgotten, JobLost, WorkerStalled
from fencepost.gate.workers.retries import wait_for_recovery
from fencepost.gate.workers.run import FEW_JOBS, WorkerRun, start_run
from fencepost.gate.workers.stalls import NEW_JOBS, blaming_only_new_stalls, happens_in_the_end, has_stalled
from fencepost.gate.workers.target import WorkerTarget
from fencepost.program import worker_events


def check_job_process(
    target: WorkerTarget, baseline: WorkerBaseline, directory: Path, part: str
) -> WorkerEvidence | None:
    """Kill the process that is at the failpoint ``part``. ``directory`` is an unused scratch directory."""
    event = WorkerEvent.KILLED

    def check(scratch: Path, *, looks_for_stall: bool) -> WorkerEvidence | None:
        with start_run(target, scratch, FEW_JOBS, target.config.guarantees[event], baseline.traits) as run:
            worker = run.start_paused(event, part)
            if worker.failpoint.report.pid == worker.process.pid:  # the processes have taken other turns this time
                return None
            fault = WorkerFault(event, worker.failpoint, spares_main_process=True)
            run.deployment.kill_process(worker)
            if looks_for_stall and has_stalled(run, worker.process):
                return run.evidence(WorkerStalled(NEW_JOBS[0]), fault)
            return _judge_jobs(run, worker, fault)

    return blaming_only_new_stalls(check, target, baseline.traits, directory)


def _judge_jobs(run: WorkerRun, worker: PausedWorker, fault: WorkerFault) -> WorkerEvidence | None:
    def is_decided() -> bool:
        return run.owed_job() is None or run.duplicated_job() is not None or worker.process.poll() is not None

    forgotten = None
    if not happens_in_the_end(run, is_decided) and (job := run.owed_job()):
        forgotten = run.evidence(JobForgotten(job), fault)
    if run.owed_job() or run.guarantee.forbids_duplicates:
        # Only a successor tells a job that waits for one from a job that is lost, or that runs once more.
        run.deployment.settle()
        worker_events.kill_worker(run.deployment, worker, run.target.config.lease_s)
    if lost_job := wait_for_recovery(run):
        return run.evidence(JobLost(lost_job), fault)
    duplicate = run.duplicated_job()
    return run.evidence(duplicate, fault) if duplicate else forgotten
