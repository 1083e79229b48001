"""Pauses a producer in the middle of ``put``, while another one finishes and a worker runs.

That is how a consumer with a cursor loses a job, and how a worker gets to see one that is only half written::

    producer 1          producer 2          worker
    INSERT: id 2
                        INSERT: id 3
                        COMMIT
                                            runs id 3; the cursor is at 3
    COMMIT                                  never reads id 2

Only a job whose ``put`` has returned must run. The second producer may wait for the first, and either may fail.
"""

import signal
from dataclasses import replace
from pathlib import Path

import psutil

from fencepost.base.errors import Unsupported
from fencepost.deployment.protocol import JOB_NAMES
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.arrivals import ENQUEUED, judge_arrivals
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import Arrival
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.findings import JobLost
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.history import History
from fencepost.gate.workers.offers import PAUSED_JOB
from fencepost.gate.workers.run import WorkerRun, new_directory, start_run
from fencepost.gate.workers.stalls import BACKOFF_BUDGET_S, BACKOFF_S
from fencepost.gate.workers.target import WorkerTarget
from fencepost.program import worker_events

FIRST_JOB = JOB_NAMES[0]  # shows that the worker is ready
RIVAL_JOB = JOB_NAMES[JOB_NAMES.index(PAUSED_JOB) + 1]


def check_paused_producer(
    target: WorkerTarget, baseline: WorkerBaseline, directory: Path, failpoint: str
) -> WorkerEvidence | None:
    """Pause a producer at this failpoint. ``directory`` is an unused scratch directory."""

    def run(jobs: list[str], failpoint: str | None) -> WorkerEvidence | None:
        guarantee = target.config.guarantees[ENQUEUED]
        traits = replace(baseline.traits, lead_s=0)
        with start_run(target, new_directory(directory), [FIRST_JOB], guarantee, traits) as run:
            return _Trial(run, jobs).run(failpoint)

    evidence = run([PAUSED_JOB, RIVAL_JOB], failpoint)
    if evidence is None or (alone := run([PAUSED_JOB], failpoint)) is None:
        return evidence
    # The second producer is not the cause. If the pause is not either, that is for the other checks to report.
    return None if run([PAUSED_JOB], None) else alone


class _Trial:
    """One run, in which each of the jobs has a producer of its own."""

    def __init__(self, run: WorkerRun, jobs: list[str]) -> None:
        self._run = run
        self._jobs = jobs
        self._deployment = run.deployment
        self._producers: dict[str, psutil.Popen] = {}
        self._worker = run.deployment.start_worker()

    def run(self, failpoint: str | None) -> WorkerEvidence | None:
        """Pause the producer of the first job at this failpoint, if there is one."""
        run, deployment = self._run, self._deployment
        run.arrival = Arrival.DURING_PUT
        run.later_jobs = self._jobs
        if not deployment.wait(run.traits.settle_s + run.traits.recovery_s, lambda: not run.incomplete_job()):
            raise Unchecked(gaps.JOB_NOT_STARTED)
        deployment.shows_producers = True
        with run.delay.enqueuing():
            if failpoint:
                fault = self._pause(failpoint)
            else:
                fault = None
                self._put_unseen()
            owed = [job for job, producer in self._producers.items() if deployment.await_producer(producer)]
        if not owed:
            raise Unchecked(gaps.CANNOT_ENQUEUE_LATER)
        evidence = judge_arrivals(run, owed, [self._worker], fault)
        if evidence or all(deployment.completions[job] for job in owed):
            return evidence
        # The worker has exited, as it may if it finds no job. The next one has no such excuse.
        self._worker = deployment.start_worker(run.target.config.lease_s)
        evidence = judge_arrivals(run, owed, [self._worker], fault)
        lost = [job for job in owed if not deployment.completions[job]]
        return evidence or (run.evidence(JobLost(lost[0]), fault) if lost else None)

    def _put_unseen(self) -> None:
        """Suspend the worker during ``put``. Otherwise, it could see half a job by chance, even without a pause."""
        deployment = self._deployment
        deployment.signal_worker(self._worker, signal.SIGSTOP)
        self._producers[PAUSED_JOB] = deployment.start_producer([PAUSED_JOB])
        deployment.wait_for_exit(self._producers[PAUSED_JOB], self._run.traits.settle_s)  # the worker may hold a lock
        deployment.signal_worker(self._worker, signal.SIGCONT)

    def _pause(self, failpoint: str) -> WorkerFault:
        run = self._run
        paused = worker_events.pause_producer(self._deployment, PAUSED_JOB, failpoint)
        if paused is None:
            raise Unsupported(messages.PRODUCER_DID_NOT_REACH)
        self._producers[PAUSED_JOB] = paused.process
        started = run.clock.poll()
        self._let_others_run()
        duration_s = run.clock.poll() - started
        worker_events.wake_worker(self._deployment, paused)
        return WorkerFault(ENQUEUED, paused.failpoint, duration_s)

    def _let_others_run(self) -> None:
        """Wait until the worker has run the second job, or has had its chance to.

        The pause ends as soon as possible: a consumer may wait a while for a missing id, and a lock may time out.
        """
        run, deployment = self._run, self._deployment
        if RIVAL_JOB in self._jobs:
            self._producers[RIVAL_JOB] = deployment.start_producer([RIVAL_JOB])
            deployment.wait_for_exit(self._producers[RIVAL_JOB], run.traits.settle_s)
            if self._producers[RIVAL_JOB].poll() != 0:  # it is locked out, and the worker has had that time
                return
        if self._worker.poll() is not None:  # it has found no job
            self._worker = deployment.start_worker()

        def has_run_rival() -> bool:
            return deployment.completions[RIVAL_JOB] > 0

        if not deployment.wait(run.traits.settle_s, has_run_rival) and not self._has_worker_looked():
            run.wait_for_long(self._has_worker_looked, BACKOFF_S, BACKOFF_BUDGET_S)  # it polls rarely, or only listens
            deployment.wait(run.traits.quiet_s, has_run_rival)

    def _has_worker_looked(self) -> bool:
        history = History(self._deployment.history.read())
        return bool(history.reactions_to_producers()) or self._worker.poll() is not None
