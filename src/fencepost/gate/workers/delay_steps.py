"""The lines by which a reproducer lets the delay of its jobs pass. ``delays`` explains the phases.

It waits in real time. It can move neither the clock of a server nor the timers of a worker, and a job that still waits
for those would look lost.
"""

from fencepost.gate.workers.delays import ROUNDING_S
from fencepost.gate.workers.evidence import WorkerEvidence

MAX_MARGIN_S = 2  # the lead ends this long before the jobs are due
MARGIN_SHARE = 0.3  # or this share of a short delay


def around(evidence: WorkerEvidence) -> tuple[list[str], list[str]]:
    """Return the lines before the first worker starts, and those after the last step."""
    delay_s = evidence.offer.delay_s
    if not delay_s:
        return [], []
    lead_s, margin_s = _lead_and_margin(evidence)
    early_s = round(delay_s - lead_s - margin_s if lead_s else delay_s + ROUNDING_S, 1)
    before = [f"deployment.wait({early_s:g})  # the jobs are delayed"] if evidence.jobs and early_s > 0 else []
    if evidence.later_jobs:
        rest_s = delay_s
    elif lead_s and not phases(evidence):
        rest_s = lead_s + margin_s
    else:
        return before, []
    return before, [f"deployment.wait({rest_s + ROUNDING_S:.1f})  # until the jobs are due", "deployment.settle()"]


def phases(evidence: WorkerEvidence) -> list[str]:
    """Return the argument of ``start_paused``, if the failpoint comes after the delay."""
    if evidence.fault is None or not evidence.fault.failpoint.follows_delay:
        return []
    lead_s, margin_s = _lead_and_margin(evidence)
    return [f"delay=real_delay(lead_s={lead_s:.1f}, rest_s={margin_s + ROUNDING_S:.1f})"]


def _lead_and_margin(evidence: WorkerEvidence) -> tuple[float, float]:
    delay_s = evidence.offer.delay_s
    margin_s = min(MAX_MARGIN_S, delay_s * MARGIN_SHARE)
    return min(evidence.lead_s, delay_s - margin_s), margin_s
