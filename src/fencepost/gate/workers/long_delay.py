"""The check in which two workers run while a job is delayed for longer than a lease.

A worker that claims such a job early, and keeps it in memory until it is due, may lose it to the other one.
"""

from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import Unsupported
from fencepost.gate.workers import messages
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import TOGETHER
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.findings import JobLost
from fencepost.gate.workers.run import FEW_JOBS, start_run
from fencepost.gate.workers.slow import BUDGET_S
from fencepost.gate.workers.target import WorkerTarget

LEASES = 1.5  # of the delay that the workers see, so that a sweeper has time to act


def has_long_delay(target: WorkerTarget, baseline: WorkerBaseline) -> bool:
    """Return whether the workers can wait for a job whose delay exceeds the lease that the file states."""
    config = target.config
    is_long = any(value.delay_s > config.lease_s for value in target.values.chosen)
    return config.states_lease and is_long and baseline.traits.lead_s > 0


def check_long_delay(target: WorkerTarget, baseline: WorkerBaseline, directory: Path) -> WorkerEvidence | None:
    """``directory`` is an unused scratch directory. Raise ``Unsupported`` if there can be no verdict."""
    delay_s = max(value.delay_s for value in target.values.chosen)
    traits = replace(baseline.traits, lead_s=min(delay_s, LEASES * target.config.lease_s + baseline.traits.lead_s))
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[TOGETHER], traits) as run:
        run.start_idle_workers(2)
        if not run.wait_until_due(BUDGET_S):
            raise Unsupported(messages.DELAY_NOT_REACHED)
        lost_job = run.wait_for_owed_jobs()
        run.deployment.wait(traits.quiet_s, lambda: run.repeated_job() is not None)
        problem = run.repeated_job() or (JobLost(lost_job) if lost_job else None)
        return replace(run.evidence(problem, fault=None), has_long_delay=True) if problem else None
