"""Names what a call that hangs is waiting for."""

from fencepost.findings.traces import Command, Statement
from fencepost.gate.diagnosis.evidence import TrialEvidence
from fencepost.gate.diagnosis.phrases import subject, without_scratch_path
from fencepost.gate.diagnosis.timelines import access_text
from fencepost.gate.diagnosis.traced_calls import TracedStep
from fencepost.gate.violations.problems import CallHangs

LOOP_STEPS = 8  # a loop that polls is no longer than this
MIN_ROUNDS = 10


def notes_on_wait(evidence: TrialEvidence) -> list[str]:
    """Return a note on the lock, or else the request, that the stuck call tries again and again."""
    stuck = evidence.stuck
    if stuck is None or not isinstance(evidence.problem, CallHangs):
        return []
    steps = stuck.own_steps
    loop = [step for step in steps[-LOOP_STEPS:] if _rounds(step, steps) >= MIN_ROUNDS]
    claims = [step for step in loop if step.impact.awaits or step.impact.acquires]
    attempts = claims or [step for step in loop if step.impact.reads or step.impact.writes] or loop
    if not attempts:
        return []
    return [f"{subject(stuck)} {_wait_text(attempts[0])}"]


def _rounds(step: TracedStep, steps: list[TracedStep]) -> int:
    return sum(1 + other.event.repeats for other in steps if other.event.stack == step.event.stack)


def _wait_text(step: TracedStep) -> str:
    lock = step.impact.awaits or step.impact.acquires
    if lock is None or isinstance(step.access, Statement):
        return f"keeps repeating: {access_text(step.access)}"
    if isinstance(step.access, Command):
        return f"keeps waiting for the key {lock}"
    if step.is_flock:
        return "keeps waiting for a lock that was taken with flock() or lockf()"
    return f"keeps waiting for the lock file {without_scratch_path(lock)}"
